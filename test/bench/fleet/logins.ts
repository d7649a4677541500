import { execFileSync } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type AccountRecord, issuedPassword } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { generateKeys, issueCertificate } from '../../../core/net/tls/index.ts';
import { writeAccounts } from '../../../core/site/accounts/index.ts';
import { type MeshSecrets, readSecrets, SITE } from '../../../core/site/local-mesh/index.ts';
import { withBrokers } from '../../../gateway/admin/index.ts';
import { freePort } from '../../support/free-port.ts';
import { startPeer } from '../ingest/peer.ts';
import type { Side } from '../ingest/side.ts';
import { untilStored } from '../ingest/until-stored.ts';
import { type Site, startSite } from './site.ts';

/** A running system on which each device has its own login. */
export interface Target {
  side: Side;
  /** Undefined for the peer. */
  site?: Site;
  /** The devices' port. */
  port: number;
  isTls: boolean;
  logins: { username: string; password: string }[];
  /** Kills the system with SIGKILL, awaits `whileDown`, and starts the system again. */
  powerCut(whileDown: () => Promise<void>): Promise<void>;
}

export interface TargetOptions {
  devices: number;
  isTls?: boolean;
  nodes?: number;
  env?: Record<string, string> | undefined;
}

const ACCOUNTS_AT_ONCE = 500;

const namesOf = (devices: number): string[] => Array.from({ length: devices }, (_, number) => `d${number}`);

/** Writes the records of `lattice device add` in batches, since that command reads all accounts for each device. */
export async function siteWithLogins(folder: string, options: TargetOptions): Promise<Target> {
  const site = await startSite(folder, options);
  await untilStored(site);
  const { siteKey } = readSecrets(site.dataDir) as MeshSecrets;
  const names = namesOf(options.devices);
  const updatedMs = Math.floor(systemClock.wallMs());
  const issue = Math.floor(updatedMs / 1_000);
  const record: AccountRecord = { role: 'device', isRemoved: false, issue, updatedMs };
  const scope = { site: SITE, siteKey, accounts: [], brokers: [`mqtt://127.0.0.1:${site.ports[0]}`] };
  await withBrokers(scope, async (clients) => {
    for (let from = 0; from < names.length; from += ACCOUNTS_AT_ONCE) {
      const records = names.slice(from, from + ACCOUNTS_AT_ONCE).map((name): [string, AccountRecord] => [name, record]);
      await writeAccounts(clients, scope, records);
    }
  });
  return {
    side: site,
    site,
    port: site.ports[0] as number,
    isTls: options.isTls ?? false,
    logins: names.map((username) => ({ username, password: issuedPassword(siteKey, username, issue) })),
    async powerCut(whileDown) {
      process.kill(site.pids[0] as number, 'SIGKILL');
      await whileDown();
      site.pids[0] = await site.restart();
    },
  };
}

/** The lean peer, with a listener for the devices that has a password file and an ACL. */
export async function peerWithLogins(folder: string, { devices, isTls = false }: TargetOptions): Promise<Target> {
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    return join(folder, name);
  };
  const logins = namesOf(devices).map((username) => ({ username, password: `password-of-${username}` }));
  const passwords = file('passwords', logins.map(({ username, password }) => `${username}:${password}\n`).join(''));
  execFileSync('mosquitto_passwd', ['-U', passwords]);
  const acl = file('acl', `pattern readwrite mesh/v1/${SITE}/%u/#\n`);
  const port = await freePort();
  const settings = ['per_listener_settings true', `listener ${port} 127.0.0.1`];
  settings.push(`password_file ${passwords}`, `acl_file ${acl}`);
  if (isTls) {
    const key = generateKeys().privateKey;
    const publicKey = String(createPublicKey(key).export({ type: 'spki', format: 'pem' }));
    const { cert } = await issueCertificate({
      caKey: key,
      unit: 'servers',
      name: 'peer',
      hosts: ['localhost'],
      publicKey,
    });
    settings.push(`certfile ${file('cert', cert)}`, `keyfile ${file('key', key)}`);
  }
  const target: Target = {
    side: await startPeer(folder, undefined, settings),
    port,
    isTls,
    logins,
    async powerCut(whileDown) {
      await target.side.stop();
      await whileDown();
      target.side = await startPeer(folder, undefined, settings);
    },
  };
  await untilStored(target.side);
  return target;
}
