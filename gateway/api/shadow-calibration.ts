import { LatticeError } from '../../core/base/errors/index.ts';
import { isSame, mergePatch, type ShadowDocument, type ShadowRequest } from '../../core/protocol/index.ts';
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

/**
 * Names the settings that a device still reports although they may have been deleted from its desired state. Empty unless the device runs
 * lattice-shim or lattice-mesh 0.3 or older, which ignore such deletions.
 */
function keptSettings({ state, version }: ShadowDocument, meta: DeviceEntry['meta']): string[] {
  const isOld = /^lattice-(shim|mesh) 0\.[0-3]\./.test(`${meta?.manufacturer} ${meta?.software}`);
  // `version` counts the shadow document's updates. A deletion takes at least two: one that adds the setting, and one that deletes it.
  if (!isOld || version < 2) return [];
  const { release, update, refused, ...kept } = mergePatch(state.reported ?? {}, state.desired ?? {});
  return Object.keys(kept).filter((name) => !isSame(kept[name], state.desired?.[name]));
}

/**
 * Adds a warning to the shadow document if the device may ignore a setting's deletion or a calibration. This is not an error, since the
 * device's own firmware may still apply the change.
 */
export function withWarning(document: ShadowDocument, device: string, entry: DeviceEntry | undefined): ShadowDocument {
  const { desired, reported } = document.state;
  const kept = keptSettings(document, entry?.meta).join(', ');
  if (kept !== '') {
    const reason = `${device} runs Lattice ${entry?.meta?.software}, which keeps a deleted setting.`;
    return { ...document, warning: `${reason} It still uses the reported ${kept}. Set a value, or update the device.` };
  }
  if (!hasCalibration(desired) || hasCalibration(reported) || entry?.meta?.manufacturer === 'lattice-shim')
    return document;
  const reason = `${device} is not known to run the shim, so calibration has no effect unless its firmware applies it.`;
  return { ...document, warning: `${reason} ${advice(device)}` };
}
