import { resolve } from 'node:path';
import { printResult } from '../../../core/command/output.ts';
import { loadEndpoints } from '../../../core/local-mesh/index.ts';
import { type DeviceAccess, meshTopic } from '../../../core/protocol/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { ownName } from '../../clients/device-names.ts';
import { pub } from '../pub/pub.ts';

/** Runs an operation and records it in the audit log; see cli/clients/audit-log.ts. */
export type Audited = <T>(
  data: string,
  act: { act: string; details: Record<string, string | number> },
  operation: () => Promise<T>,
) => Promise<T>;

export interface DeviceOfMesh {
  data: string;
  site: string;
  device: string;
}

/** Makes all brokers disconnect the device and refuse its credentials issued before `issuedSince` (Unix seconds). */
export async function lockOut({ data, site, device }: DeviceOfMesh, issuedSince: number, audited: Audited) {
  const access: DeviceAccess = { issuedSince };
  const act = { act: 'device.lock-out', details: { site, device, issuedSince } };
  await audited(data, act, () => publishAccess({ data, site, device }, JSON.stringify(access)));
}

export interface LockOutOptions {
  data: string;
  /** Default: the data folder's site. */
  site?: string | undefined;
  /** Credentials issued from this Unix second on stay valid. Default: the next second. */
  issuedSince?: number | undefined;
  undo: boolean;
  json: boolean;
}

export async function deviceLockOut(device: string, options: LockOutOptions, audited: Audited): Promise<number> {
  const { data, undo, json, site = loadEndpoints(resolve(data)).site } = options;
  // The next second, so that a card flashed just now is locked out too.
  const { issuedSince = Math.floor(systemClock.wallMs() / 1_000) + 1 } = options;
  const target = { data, site, device: await ownName(options, device) };
  if (undo) {
    await audited(data, { act: 'device.let-in', details: { site, device } }, () => publishAccess(target, ''));
  } else {
    await lockOut(target, issuedSince, audited);
  }
  const told = undo
    ? `${device} may connect again with its existing passwords and certificates.`
    : `${device} is locked out. To restore access, flash a new card or use --undo.`;
  return printResult(json, { site, device, isLockedOut: !undo }, told);
}

async function publishAccess({ data, site, device }: DeviceOfMesh, message: string): Promise<void> {
  await pub({ data, topic: meshTopic(site, device, 'access'), message, qos: 1, retain: true });
}
