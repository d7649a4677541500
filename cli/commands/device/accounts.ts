import type { Grants } from '../../../core/auth/index.ts';
import type { Convention } from '../../../core/inputs/index.ts';
import { deviceBrokerUrls } from '../../../core/local-mesh/index.ts';
import { hostOf, isLoopback } from '../../../core/net/index.ts';
import { discoveryFilters, MESH_ROOT, meshTopic } from '../../../core/protocol/index.ts';
import { delay, systemClock } from '../../../core/time/index.ts';
import { AccountAdmin, type AccountOptions, confirmRemoval, validGrants } from '../../clients/account-admin.ts';
import { type AclOptions, auditedGrants, changeAcl, grantLines } from './acl.ts';
import { kindGrants, kindSetup } from './kinds.ts';
import { assertDevice } from './list.ts';
import type { Entered } from './lock-out.ts';

export function deviceAdd(
  device: string,
  options: AccountOptions & Partial<Grants> & { kind?: Convention },
  entered: Entered,
): Promise<number> {
  const { kind } = options;
  const acl = validGrants(options, kind ? kindGrants(kind, device) : {});
  return AccountAdmin.run(options, async (admin) => {
    admin.assertAvailable(device);
    const { directory, endpoints } = admin;
    const issue = Math.max(
      nowS(),
      directory.records.get(device)?.issuedSince ?? 0,
      directory.lockOuts.get(device) ?? 0,
    );
    const act = { act: 'device.add', details: { site: endpoints.site, device, ...auditedGrants(acl) } };
    await entered(options.data, act, () => admin.write(device, { role: 'device', isRemoved: false, issue, acl }));
    await untilIssue(issue);
    return credentials(admin, device, issue, `Added the device ${device}.${grantLines(acl)}`, kind);
  });
}

export function deviceAcl(device: string, options: AclOptions, entered: Entered): Promise<number> {
  return AccountAdmin.run(options, async (admin) => {
    await assertDevice(admin, device);
    return changeAcl(admin, device, options, entered);
  });
}

export function deviceRotate(device: string, options: AccountOptions, entered: Entered): Promise<number> {
  return AccountAdmin.run(options, async (admin) => {
    await assertDevice(admin, device);
    const act = { act: 'device.rotate', details: { site: admin.endpoints.site, device } };
    const issue = await entered(options.data, act, () => revoke(admin, device, false));
    await untilIssue(issue);
    return credentials(admin, device, issue, `${device} has a new password; its earlier ones are revoked.`);
  });
}

export function deviceRemove(
  device: string,
  options: AccountOptions & { yes: boolean },
  entered: Entered,
): Promise<number> {
  return AccountAdmin.run(options, async (admin) => {
    const { site } = admin.endpoints;
    // An interrupted removal can be repeated.
    if (admin.directory.records.get(device)?.role !== 'device') await assertDevice(admin, device);
    await confirmRemoval(device, options.yes);
    await entered(options.data, { act: 'device.remove', details: { site, device } }, async () => {
      const issue = await revoke(admin, device, true);
      const retained = await admin.retained([`${MESH_ROOT}/${site}/${device}/#`, ...discoveryFilters(site, device)]);
      const topics = new Set(retained.flatMap((messages) => [...messages.keys()]));
      await Promise.all([...topics].map((topic) => admin.publish(topic, '', true)));
      // At each broker, so that it queues behind the device's last readings on every path to a gateway.
      await admin.publish(meshTopic(site, device, 'removed'), '{}', false);
      await untilIssue(issue);
    });
    return { json: { site, device, isRemoved: true }, text: `Removed ${device}. Its history stays in the store.` };
  });
}

/** Revokes every password issued so far; resolves with the first valid issue number. */
async function revoke(admin: AccountAdmin, device: string, isRemoved: boolean): Promise<number> {
  const { records, lockOuts } = admin.directory;
  const issue = Math.max(nowS(), records.get(device)?.issue ?? 0, lockOuts.get(device) ?? 0) + 1;
  await admin.write(device, { role: 'device', isRemoved, issue, issuedSince: issue });
  return issue;
}

function nowS(): number {
  return Math.floor(systemClock.wallMs() / 1_000);
}

/** Issue numbers are Unix seconds, and `flash` and `lock-out` take theirs from the clock: it has to catch up first. */
function untilIssue(issue: number): Promise<void> {
  return delay(systemClock, Math.min(2_000, Math.max(0, issue * 1_000 - systemClock.wallMs())));
}

async function credentials(
  { endpoints, keys }: AccountAdmin,
  device: string,
  issue: number,
  headline: string,
  kind?: Convention,
): Promise<{ json: unknown; text: string }> {
  const { site } = endpoints;
  const password = await keys.devicePassword(device, issue);
  const urls = deviceBrokerUrls(endpoints);
  const url = urls[0] as string;
  const [host, port] = [hostOf(url), Number(new URL(url).port)];
  const topic = meshTopic(site, device, 'state');
  const hint = isLoopback(host)
    ? '\n\nOnly this machine can connect. For devices on the LAN, restart the mesh with --listen 0.0.0.0.'
    : '';
  const json = { site, device, username: device, password, url, urls, host, port, topic };
  const login = `${headline}

  Broker      ${urls.join('   ')}
  Username    ${device}
  Password    ${password}
  Client id   any`;
  if (kind !== undefined) {
    const { settings, text } = kindSetup(kind, json);
    return { json: { ...json, kind, settings }, text: `${login}\n\n${text}${hint}` };
  }
  const text = `${login}
  Topic       ${topic}

Publish a reading:

  mosquitto_pub -h ${host} -p ${port} -u ${device} -P ${password} -q 1 -t ${topic} -m '{"temperature":21.5}'${hint}`;
  return { json, text };
}
