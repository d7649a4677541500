import type { Descriptor } from '../../descriptor.ts';
import { decodeRtl433 } from './decode.ts';

export const rtl433: Descriptor<'rtl_433'> = {
  name: 'rtl_433',
  title: 'rtl_433',
  // No `key` group, so all topics share a shard: with custom patterns, an event and its fields have only the base topic in
  // common.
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
