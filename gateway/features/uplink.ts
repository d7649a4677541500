import type { SourceContext } from '../uplink/source.ts';
import type { Feature, Running } from '../wiring/index.ts';

export const uplink: Feature<Running & { readonly current?: SourceContext | undefined }> = {
  name: 'uplink',
  start: () => ({}),
};
