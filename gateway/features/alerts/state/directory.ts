import type { LabelMirror } from '../../../admin/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';

/** What alerts need from the site's device directory. */
export interface Directory extends Pick<LabelMirror, 'labelOf' | 'locationOf'> {
  entryOf: (device: string) => DeviceEntry | undefined;
  bridgeOf?: (device: string) => string | undefined;
}
