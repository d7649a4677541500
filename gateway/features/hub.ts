import type { ReceiverContext } from '../hub/receiver.ts';
import type { Feature, Running } from '../wiring/index.ts';

export const hub: Feature<Running & { readonly current?: ReceiverContext | undefined }> = {
  name: 'hub',
  start: () => ({}),
};
