import type { Descriptor } from '../../descriptor.ts';
import { decodeRtl433 } from './decode.ts';

export const rtl433: Descriptor<'rtl_433'> = {
  name: 'rtl_433',
  title: 'rtl_433',
  // The pattern has no `key` group, so all topics go to one shard: with custom topics, an event and its per-field messages share
  // only the base topic.
  topics: [/^rtl_433(?:\/(?!(?:.*\/)?(?:states|availability|online|LWT)$|(?:[^/]+\/)?status$)(?<path>.+))?$/],
  decode: decodeRtl433,
  publish: ['rtl_433/#'],
  subscribe: [],
  place: 'Start the receiver with',
  settings: ({ address, username, password, isTls }) => [
    `rtl_433 -M time:unix:usec -F '${isTls ? 'mqtts' : 'mqtt'}://${address},user=${username},pass=${password},events'`,
  ],
  isHub: true,
};
