import type { Descriptor } from '../../descriptor.ts';
import { decodeSparkplug } from './decode.ts';

export const sparkplug: Descriptor<'sparkplug'> = {
  name: 'sparkplug',
  title: 'Sparkplug B',
  topics: [/^spBv1\.0\/(?<group>[^/]+)\/[ND](?<path>BIRTH|DATA|DEATH)\/(?<key>[^/]+)(?:\/(?<device>[^/]+))?$/],
  decode: decodeSparkplug,
  publish: ['spBv1.0/+/+/%u/#'],
  subscribe: ['spBv1.0/+/+/%u/#', 'spBv1.0/STATE/#', 'STATE/#'],
  place: 'Enter the login in the edge node, with',
  settings: ({ username }) => [`Edge node id: ${username}`, 'Primary host id: none', 'Compression: off'],
  isHub: true,
};
