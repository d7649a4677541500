import type { Descriptor } from '../../descriptor.ts';
import { decodeHomie } from './decode.ts';

export const homie: Descriptor<'homie'> = {
  name: 'homie',
  title: 'Homie',
  topics: [
    /^homie\/5\/(?<key>[^/$]+)\/(?<path>\$state|\$description|[^/$]+\/[^/$]+)$/,
    /^homie\/(?!5\/)(?<key>[^/$]+)\/(?<path>\$(?:state|online|name|stats\/(?!interval)\w+)|[^/$]+\/[^/$]+(?:\/\$(?:unit|format))?)$/,
  ],
  decode: decodeHomie,
  publish: ['homie/%u/#', 'homie/5/%u/#'],
  subscribe: ['homie/%u/#', 'homie/5/%u/#', 'homie/$broadcast/#', 'homie/5/$broadcast/#'],
  place: 'Enter the login in the firmware, with',
  settings: ({ username }) => [`Device id: ${username}`, 'Base topic: homie/'],
};
