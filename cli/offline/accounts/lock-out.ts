import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { LatticeError, otherSiteAdvice } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { type DeviceAccess, meshFilter, meshTopic } from '../../../core/protocol/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { ownName } from '../../clients/device-names.ts';
import { connectClient, connectionLost, subscribe } from '../../clients/mqtt.ts';
import { auditedOrDeferred } from '../audit-log.ts';

/** How long to wait for a health message from another site. Nodes publish one every 5 s. */
const HEALTH_TIMEOUT_MS = 7_000;

export interface DeviceOfMesh {
  data: string;
  site: string;
  device: string;
}

/** Makes all brokers disconnect the device and refuse its credentials issued before `issuedSince` (Unix seconds). */
export async function lockOut({ data, site, device }: DeviceOfMesh, issuedSince: number) {
  const access: DeviceAccess = { issuedSince };
  const act = { act: 'device.lock-out', details: { site, device, issuedSince } };
  await auditedOrDeferred(data, act, () => publishAccess({ data, site, device }, JSON.stringify(access)));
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

export async function deviceLockOut(device: string, options: LockOutOptions): Promise<number> {
  const { data, undo, json, site = loadEndpoints(resolve(data)).site } = options;
  // The next second, so that a card flashed just now is locked out too.
  const { issuedSince = Math.floor(systemClock.wallMs() / 1_000) + 1 } = options;
  const target = { data, site, device: await ownName(options, device) };
  if (undo) {
    await auditedOrDeferred(data, { act: 'device.let-in', details: { site, device } }, () => publishAccess(target, ''));
  } else {
    await lockOut(target, issuedSince);
  }
  if (site !== loadEndpoints(resolve(data)).site) {
    const remedy = otherSiteAdvice(site, `\`lattice device lock-out ${device}${undo ? ' --undo' : ''}\``);
    const sent = `The request is published, but only the brokers of ${site} can apply it`;
    if (!(await hearsSite(data, site)))
      throw new LatticeError('UNREACHABLE', `${sent}, and none is known here.`, { remedy });
    io().stderr.write(`Warning: ${sent}, and a bridge may not carry it there. ${remedy}\n`);
  }
  const told = undo
    ? `${device} may connect again with its existing passwords and certificates.`
    : `${device} is locked out. To restore access, flash a new card or use --undo.`;
  return printResult(json, { site, device, isLockedOut: !undo }, told);
}

/** Whether another site's health messages arrive here, as they do over a broker link. */
async function hearsSite(data: string, site: string): Promise<boolean> {
  const client = await connectClient({ data });
  const heard = Promise.withResolvers<boolean>();
  const timer = systemClock.setTimer(HEALTH_TIMEOUT_MS, () => heard.resolve(false));
  client.on('message', () => heard.resolve(true));
  subscribe(client, [meshFilter({ site, kind: 'health' })], 0).catch(heard.reject);
  return heard.promise.finally(() => Promise.all([timer.cancel(), client.endAsync(true)]));
}

async function publishAccess({ data, site, device }: DeviceOfMesh, message: string): Promise<void> {
  const client = await connectClient({ data });
  const topic = meshTopic(site, device, 'access');
  // In MQTT 3.1.1, a broker can refuse a publish only by closing the connection.
  const refused = connectionLost(client).catch((cause: unknown) => {
    throw new LatticeError('PUBLISH_REFUSED', `The broker closed the connection on a publish to ${topic}.`, { cause });
  });
  await Promise.race([client.publishAsync(topic, message, { qos: 1, retain: true }), refused]);
  await client.endAsync();
}
