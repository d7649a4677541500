import { resolve } from 'node:path';
import { EXIT } from '../../../core/errors/index.ts';
import { loadEndpoints } from '../../../core/local-mesh/index.ts';
import { type DeviceAccess, meshTopic } from '../../../core/protocol/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { pub } from '../pub/pub.ts';

/** Does something once the ledger of the mesh in a data folder tells of it; see cli/clients/audit-log.ts. */
export type Entered = <T>(
  data: string,
  act: { act: string; details: Record<string, string | number> },
  operation: () => Promise<T>,
) => Promise<T>;

export interface DeviceOfMesh {
  data: string;
  site: string;
  device: string;
}

/** All brokers refuse the passwords of a device that were issued before that second (since 1970), and end its connections. Rejects as pub. */
export async function lockOut({ data, site, device }: DeviceOfMesh, issuedSince: number, entered: Entered) {
  const access: DeviceAccess = { issuedSince };
  const act = { act: 'device.lock-out', details: { site, device, issuedSince } };
  await entered(data, act, () => tellAccess({ data, site, device }, JSON.stringify(access)));
}

export interface LockOutOptions {
  data: string;
  /** That of the data folder when left out. */
  site?: string | undefined;
  /** The second since 1970 from which on passwords of the device count; the next one when left out. */
  issuedSince?: number | undefined;
  /** All of them count again. */
  undo: boolean;
  json: boolean;
}

export async function deviceLockOut(device: string, options: LockOutOptions, entered: Entered): Promise<number> {
  const { data, undo, json, site = loadEndpoints(resolve(data)).site } = options;
  // Not this second, so that a card that was written just now is out too.
  const { issuedSince = Math.floor(systemClock.wallMs() / 1_000) + 1 } = options;
  const target = { data, site, device };
  if (undo) {
    await entered(data, { act: 'device.let-in', details: { site, device } }, () => tellAccess(target, ''));
  } else {
    await lockOut(target, issuedSince, entered);
  }
  const told = undo
    ? `${device} may connect again with its existing passwords and certificates.`
    : `${device} is locked out. To restore access, flash a new card or use --undo.`;
  process.stdout.write(`${json ? JSON.stringify({ site, device, isLockedOut: !undo }) : told}\n`);
  return EXIT.ok;
}

async function tellAccess({ data, site, device }: DeviceOfMesh, message: string): Promise<void> {
  await pub({ data, topic: meshTopic(site, device, 'access'), message, qos: 1, retain: true });
}
