import { locationKey } from '../../../../core/protocol/index.ts';
import type { LabelMirror } from '../../../admin/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import type { WindowValue } from '../../../metrics/index.ts';
import type { FactSource, Input } from '../core/index.ts';

/** What alerts need from the site's device directory. */
export interface Directory extends Pick<LabelMirror, 'labelOf'>, FactSource {
  entryOf: (device: string) => DeviceEntry | undefined;
  bridgeOf?: (device: string) => string | undefined;
  /** The present value of an input with a window, whichever gateway gets the device's readings. */
  windowOf?: (device: string, field: string, input: Input) => WindowValue;
}

/** A key that the devices of one location share. It is empty for those without a location. */
export const placeOf = (device: string, { locationOf }: Directory): string => locationKey(locationOf(device) ?? '');
