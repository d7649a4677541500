import {
  GATE_LIMITS,
  parseWanted,
  RELEASE_SETTING,
  trackOf,
  UPDATE_SETTING,
  type UpdateReport,
  updateReportSchema,
} from '../../../core/device/updates/index.ts';
import { isApp } from '../../../core/operations/updates.ts';
import { type DeviceMeta, isObject, type ShadowState, SIMULATOR } from '../../../core/protocol/index.ts';
import type { Desired } from '../desired-config/index.ts';
import type { DeviceEntry } from '../registry/index.ts';
import { isOver, type Outcome, type Plan, type Progress } from './core/index.ts';

/** A device's directory entry and its shadow's reported state. Times are mesh time. */
export interface Evidence extends Partial<Pick<DeviceEntry, 'availability' | 'lastSeenMs' | 'meta'>> {
  state: ShadowState;
  changedMs: Record<string, number>;
  desired?: Desired | undefined;
  availabilityChangedMs?: number | undefined;
  nowMs: number;
}

const SHIM = 'lattice-shim';
/** The time allowed for a reading to arrive, and for the device's last-seen time to replicate to this gateway. */
const LAG_MS = 15_000;
/** If a device's reporting interval is longer than this, its update is confirmed without waiting for its next reading. */
const SLOW_MS = 60_000;
/** The longest expected time between readings of a device with a `deadBand` setting, which suppresses values that barely change. */
const DEAD_BAND_MS = 600_000;

const STATES: Partial<Record<UpdateReport['state'], string>> = { fetching: 'downloading', trial: 'on trial' };

/** Whether a device runs programs, or would with a newer shim. */
export const mayRunApps = (meta: DeviceMeta | undefined): boolean =>
  meta?.runsApps === true || meta?.manufacturer === SHIM;

/**
 * Whether a device accepts updates of the artifact `name`. A shim that does not declare its artifact in
 * `meta.updates` is assumed to accept this one until a report or refusal shows otherwise.
 */
export function canUpdate({ meta, state }: Evidence, name: string): boolean {
  if (isApp(name)) return meta?.runsApps === true;
  if (meta?.updates !== undefined) return meta.updates === name;
  const report = updateReportSchema.safeParse(state[UPDATE_SETTING]).data;
  if (report !== undefined) return (report.name ?? name) === name;
  const refusal = [state['refused']].flat().find((one) => (one as ShadowState | null)?.['setting'] === RELEASE_SETTING);
  return refusal === undefined ? meta?.manufacturer === SHIM : JSON.stringify(refusal).includes(`runs ${name},`);
}

/** A device's outcome in a rollout. It counts as updated once it has reported success and has kept sending readings since. */
export function outcomeIn(
  device: Evidence,
  { name, version, isForAll }: Pick<Plan, 'name' | 'version' | 'isForAll'>,
  { attempt, phase }: Pick<Progress, 'attempt' | 'phase'>,
): Outcome {
  const setting = trackOf(name).report;
  const { data: report } = updateReportSchema.safeParse(device.state[setting]);
  // Ignores reports about another artifact. A program is identified by its version alone.
  const isRelevant = report !== undefined && (isApp(name) || (report.name ?? name) === name);
  if (!isRelevant && isForAll && !canUpdate(device, name)) return { is: 'skipped' };
  const parsed = parseWanted(device.desired?.settings[trackOf(name).wanted] ?? null);
  const wanted = typeof parsed === 'object' ? parsed : undefined;
  const isAsked = wanted?.name === name && wanted.version === version && wanted.attempt === attempt;
  // An offline device may have been repaired since it refused.
  const mayBeRepaired = device.availability === 'offline' && !isOver({ phase });
  const refusal = isAsked && !mayBeRepaired ? refusalOf(device, name) : undefined;
  if (refusal !== undefined) return { is: 'failed', reason: refusal };
  if (!isRelevant) return { is: 'waiting', hasMovedOn: (wanted?.version ?? 0) > version };
  const hasMovedOn = report.version > version;
  // A later program is not this one: the device is asked, and refuses to go back.
  if (hasMovedOn && isApp(name) && !isOver({ phase })) return { is: 'waiting' };
  // The program is installed, but a switch may have been left on.
  if (isApp(name) && report.state === 'done' && report.version === version && report.reason !== undefined)
    return { is: 'failed', reason: report.reason };
  // Also counts a later version as updated, since the device may have received one meanwhile.
  if (report.state === 'done' && report.version >= version) {
    // How long the device must stay connected to count as updated. A device may restart a new release within 10 s of finding it healthy, so
    // until it reports that restart, the longer default in GATE_LIMITS applies.
    const restarted = report.restarted?.version === report.version ? report.restarted : undefined;
    const stayMs = Math.min(restarted?.stayMs ?? Infinity, GATE_LIMITS.stayMs);
    const isUpdated = isReporting(device, setting, stayMs);
    // A device's other sensors report while its program starts, so readings alone do not show that the program runs.
    if (isUpdated && isApp(name) && restarted === undefined)
      return { is: 'waiting', isInstalled: true, hasMovedOn, isProgramDown: true, state: 'starting its program' };
    return {
      is: isUpdated ? 'updated' : 'waiting',
      isInstalled: true,
      hasMovedOn,
      ...(!isUpdated && { state: 'installed; checking its readings' }),
    };
  }
  // Resuming a rollout starts a new attempt. A device that updated earlier and then reverted to its previous release reports the old
  // attempt number. That counts as a failure only once the rollout is done, since until then the device may still retry.
  const isCurrent = report.attempt === attempt || phase === 'done';
  if (report.version !== version || !isCurrent) return { is: 'waiting', hasMovedOn };
  const reason = `${report.code ?? ''} ${report.reason ?? ''}`.trim();
  const state = STATES[report.state];
  if (state === undefined) return { is: 'failed', reason };
  return { is: 'waiting', hasMovedOn, state: reason === '' ? state : `${state}: ${reason}` };
}

/** Why a device rejected the release that it is asked for, if it did. A refusal names the version of the desired state that it answers. */
function refusalOf({ state, desired, meta }: Evidence, name: string): string | undefined {
  const setting = trackOf(name).wanted;
  const refusal = [state['refused'] ?? []]
    .flat()
    .filter(isObject)
    .find((one) => one['setting'] === setting);
  if (refusal === undefined || !(Number(refusal['version']) >= (desired?.changed[setting]?.version ?? Number.NaN)))
    return undefined;
  if (refusal['reason'] !== 'Unknown setting.') return String(refusal['reason']);
  if (meta?.manufacturer !== SHIM) return `The device does not accept ${isApp(name) ? 'programs' : 'updates'}.`;
  return isApp(name) && meta.updates !== false
    ? 'Its shim is too old to run programs. A new install line updates a Pi: run `lattice device add NAME --kind pi`.'
    : "Updates are off on the device. Add `updates` to the shim's configuration, and restart it.";
}

/** Whether a device has kept one connection for `stayMs` since it reported success, and its readings still arrive. */
function isReporting(device: Evidence, setting: string, stayMs: number): boolean {
  const { state, availability, availabilityChangedMs = 0, lastSeenMs = 0, nowMs } = device;
  const doneMs = device.changedMs[setting] ?? nowMs;
  const quietMs = Number(state['publishIntervalMs'] ?? (state['deadBand'] ? DEAD_BAND_MS : 0));
  const intervalMs = Math.max(Number(state['intervalMs']), quietMs);
  // Only Lattice's shim and simulator are known to stay connected. Other firmware may disconnect to sleep between readings.
  const staysConnected = [SHIM, SIMULATOR].includes(device.meta?.manufacturer ?? '');
  if (!staysConnected || Number.isNaN(intervalMs)) return lastSeenMs >= doneMs + stayMs;
  if (availability === 'offline' || nowMs - lastSeenMs > 2 * intervalMs + LAG_MS) return false;
  const stayedMs = Math.max(doneMs, availabilityChangedMs) + stayMs;
  return intervalMs > SLOW_MS ? nowMs >= stayedMs && lastSeenMs >= doneMs - LAG_MS : lastSeenMs >= stayedMs;
}
