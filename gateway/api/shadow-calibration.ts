import { LatticeError } from '../../core/errors/index.ts';
import type { ShadowDocument, ShadowRequest } from '../../core/protocol/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';

type State = ShadowRequest['state']['desired'];

const hasCalibration = (state: State): boolean =>
  Object.entries(state ?? {}).some(([name, value]) => /^calibration\b/i.test(name) && value !== null);
const advice = (device: string): string =>
  `To correct a measurement of any device, use \`lattice metric set ${device} METRIC --offset N\`.`;

/** Refuses a calibration for third-party firmware that has never used its shadow. Throws SHADOW_INVALID. */
export function assertReadsCalibration(entry: DeviceEntry | undefined, desired: State, reported: State): void {
  if (entry?.input === undefined || ['lattice', 'rule'].includes(entry.input) || reported || !hasCalibration(desired))
    return;
  throw new LatticeError(
    'SHADOW_INVALID',
    `${entry.device} (${entry.input}) has no shadow client. ${advice(entry.device)}`,
  );
}

/** Adds a warning about a calibration that may have no effect. The device's own firmware may still read it. */
export function withWarning(document: ShadowDocument, device: string, entry: DeviceEntry | undefined): ShadowDocument {
  const { desired, reported } = document.state;
  if (!hasCalibration(desired) || hasCalibration(reported) || entry?.meta?.manufacturer === 'lattice-shim')
    return document;
  const reason = `${device} is not known to run the shim, so calibration has no effect unless its firmware applies it.`;
  return { ...document, warning: `${reason} ${advice(device)}` };
}
