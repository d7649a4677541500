import type { FastifyInstance, FastifyRequest } from 'fastify';
import { issuedPassword, validGrants } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { chunksOf } from '../../../core/base/structures/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import { isHttpKind } from '../../../core/inputs/index.ts';
import { isLoopback } from '../../../core/net/index.ts';
import type { Credentials } from '../../../core/operations/accounts.ts';
import { ADMIN } from '../../../core/operations/admin.ts';
import { DEVICE_BATCHES, type Selection } from '../../../core/operations/device-batches.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { SIMULATOR } from '../../../core/protocol/index.ts';
import * as accounts from '../../../core/site/accounts/index.ts';
import * as admin from '../../admin/index.ts';
import { adminAccess, assertDirect, router } from '../../api/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { hearsPassersBy } from '../../devices/registry/passers-by.ts';
import { assertDevice, importedAmong, type Needs } from '../../wiring/index.ts';
import { filterDevices } from './filter.ts';

const RUNNING_MS = 60_000;
/** The topic filters that find a batch's retained messages must fit in one MQTT packet. */
const FORGOTTEN_AT_ONCE = 500;

type Given = Needs<
  'admin' | 'alerts' | 'authenticator' | 'devices' | 'features' | 'fleet' | 'readings' | 'requestAudit' | 'state'
>;

/** The sorted names of the devices that a bulk change applies to. */
export async function selected(parts: Given, { pattern, devices, ...filter }: Selection): Promise<string[]> {
  const isFiltered = (filter.where?.[0] ?? filter.state ?? filter.battery) !== undefined;
  if (!isFiltered && pattern === undefined) {
    if (devices === undefined) throw new LatticeError('USAGE', 'Give a selector, a pattern or `devices`.');
    const imported = new Set(
      await importedAmong(
        parts,
        devices.filter((name) => !parts.devices.has(name)),
      ),
    );
    return [...new Set(devices)].filter((name) => parts.devices.has(name) || imported.has(name)).sort();
  }
  let names = await filterDevices(parts, filter, { sees: undefined, isOperator: true });
  if (!isFiltered) {
    // A replaced sensor is not listed, but may still have its login.
    const logins = [...parts.authenticator.directory.records.keys()].map((own) => parts.devices.nameOf(own));
    names = [...names, ...logins.filter(parts.devices.hasLogin), ...(await importedAmong(parts))];
  }
  if (pattern !== undefined) names = admin.namesMatching(pattern, names);
  const confirmed = devices && new Set(devices);
  return names.filter((name) => confirmed?.has(name) !== false);
}

/** The routes that add devices, and change or revoke their logins. */
export function accountRoutes(app: FastifyInstance, parts: Given): void {
  const { config, devices, authenticator } = parts;
  const [{ site, siteKey }, { clock }] = [config, parts.admin];
  const { assertAdmin, describe, accountSite } = adminAccess(config);
  const route = router(app, { assertAdmin });
  const edit = <T>(
    request: FastifyRequest,
    names: string[],
    work: (editor: accounts.AccountEditor) => Promise<T>,
  ): Promise<T> => admin.editDevices(accountSite(request), clock, work, { names });
  /** A renamed device keeps its login and its topics. */
  const ownNameOf = (params: { site: string; device: string }): string => {
    accounts.assertName(devices.inPath(params));
    return devices.ownName(params.device);
  };
  const auditOf =
    (request: FastifyRequest, more?: object): accounts.Audit =>
    (details, action) =>
      parts.requestAudit.change(request, { ...details, ...more }, action);
  const certifier = (
    device: string,
    kind: string | undefined,
    wanted: Output<typeof DEVICES.add, 'body'>['certificate'],
  ) => {
    if (wanted && isHttpKind(kind))
      throw new LatticeError('USAGE', `The kind ${kind} logs in by its URL, so it takes no --certificate.`);
    return async (issue: number) =>
      wanted && admin.issueDeviceCertificate(config.admin?.meshDir, { ...wanted, device, issue }, clock.wallMs());
  };
  const credentials = (
    device: string,
    kind: Credentials['kind'],
    issued: Awaited<ReturnType<typeof accounts.rotateDevice<admin.DeviceCertificate>>>,
  ): Credentials => {
    const password = issuedPassword(siteKey, device, issued.issue);
    const login = isHttpKind(kind)
      ? admin.httpSettings(describe(), { device, password, kind })
      : admin.deviceSettings(describe(), { device, password, kind });
    const certificate = issued.certificate && {
      cert: issued.certificate.cert,
      expiresAt: issued.certificate.expiresAt,
    };
    return { ...login, isLoopback: isLoopback(login.host), certificate };
  };

  route(DEVICES.add, ({ params, body: { kind, ...custom } }, request) => {
    assertDirect(request, custom);
    const [ownName, { device }] = [ownNameOf(params), params];
    const options = {
      acl: validGrants(custom.acl ?? {}, kind ? admin.kindGrants(kind, device) : {}),
      audit: auditOf(request, { ...(kind && { kind }), ...admin.auditedGrants(custom.acl) }),
      certify: certifier(device, kind, custom.certificate),
      ownName,
      kind,
      httpKind: isHttpKind(kind) ? kind : undefined,
    };
    return edit(request, [device], async (editor) => {
      const wasRemoved = editor.directory.records.get(device)?.isRemoved;
      const issued = await accounts.addDevice(editor, device, options);
      return { ...credentials(device, kind, issued), acl: options.acl, wasRemoved };
    });
  });
  route(DEVICES.rotate, ({ params, body: { kind, ...custom } }, request) => {
    assertDirect(request, custom);
    const device = ownNameOf(params);
    return edit(request, [device], async (editor) => {
      await assertDevice(parts, editor.directory, params.device);
      const { httpKind, poll } = editor.directory.records.get(device) ?? {};
      const certify = certifier(device, httpKind, custom.certificate);
      const issued = await accounts.rotateDevice(editor, device, { audit: auditOf(request), certify });
      return { ...credentials(device, isHttpKind(httpKind) ? httpKind : kind, issued), isPolled: poll !== undefined };
    });
  });
  route(DEVICES.acl, ({ params, body }, request) => {
    const device = ownNameOf(params);
    return edit(request, [device], async (editor) => {
      await assertDevice(parts, editor.directory, params.device);
      return admin.changeAcl(editor, device, body, auditOf(request));
    });
  });
  route(DEVICES.remove, ({ params, query: { dryRun } }, request) => {
    const [own, { device }] = [ownNameOf(params), params];
    if (devices.nameOf(own) !== device)
      throw new LatticeError('ACCOUNT_NOT_FOUND', `${device} is now named ${devices.nameOf(own)}.`);
    return edit(request, [own], async (editor) => {
      // Skips the existence check if the device has a record, even a removed one, so that an interrupted removal can be repeated.
      if (editor.directory.records.get(own)?.role !== 'device') await assertDevice(parts, editor.directory, device);
      if (!dryRun) await auditOf(request)({ site, device }, () => accounts.removeDevice(editor, own));
      return { site, device, isRemoved: !dryRun };
    });
  });

  /** A device without a login sends through another account, or has only imported history. */
  const hasLogin = (device: string): boolean => {
    const { records, lockOuts } = authenticator.directory;
    const [own, entry] = [devices.ownName(device), devices.entry(device)];
    return records.get(own)?.isRemoved === false || lockOuts.has(own) || (entry !== undefined && !entry.input);
  };
  const revocationOf = (names: string[], { pattern, where }: Selection, request: FastifyRequest): admin.Revocation => ({
    devices: names.map((device) => {
      const input = devices.entry(device)?.input;
      const isOverheard = !hasLogin(device) && input !== 'rule' && hearsPassersBy(input);
      return { device, own: devices.ownName(device), isOverheard };
    }),
    selector: { ...(pattern && { device: pattern }), ...(where && { where: where.join(' ').slice(0, 500) }) },
    audit: ({ act, details }, action) => parts.requestAudit.change(request, details, action, act),
  });
  route(DEVICE_BATCHES.remove, async ({ body: { dryRun, ...selection } }, request) => {
    const names = await selected(parts, selection);
    if (!dryRun)
      await edit(request, [], (editor) => admin.removeDevices(editor, revocationOf(names, selection, request)));
    return { site, devices: names };
  });
  route(DEVICE_BATCHES.lockOut, async ({ body: { dryRun, undo, issuedSince, ...selection } }, request) => {
    const matching = await selected(parts, selection);
    const { names = [], skipped = [] } = Object.groupBy(matching, (name) => (hasLogin(name) ? 'names' : 'skipped'));
    const access = admin.accessOf({ undo, issuedSince }, clock);
    if (!dryRun)
      await edit(request, [], (editor) => {
        const publish = (topic: string, payload: string) => editor.publish(topic, payload, true);
        return admin.lockOutDevices({ site, publish }, revocationOf(names, selection, request), access);
      });
    return { site, devices: names, skipped };
  });

  route(ADMIN.keyStatus, async () => {
    const [summary, logins] = [admin.summarizeKeys(config, clock.wallMs()), await admin.listKeyUse(accountSite())];
    const [{ previous, keyId }, keyIds, { directory }] = [summary, new Map(logins), authenticator];
    const [moved, others]: [string[], { device: string; state: 'old' | 'unseen' }[]] = [[], []];
    const listed = new Set(previous[0] ? await devices.matching(undefined) : []);
    const names = previous[0] ? new Set([...listed, ...keyIds.keys().map((own) => devices.nameOf(own))]) : [];
    for (const device of [...names].sort()) {
      const own = devices.ownName(device);
      const [record, login] = [directory.records.get(own), keyIds.get(own)];
      const usedS = Math.max(record?.issue ?? 0, (devices.entry(device)?.lastSeenMs ?? 0) / 1_000);
      const isGone = (directory.lockOuts.get(own) ?? -1) > usedS || (record?.isRemoved && !listed.has(device));
      // Users, and devices that publish through another account, do not depend on the site key.
      if (isGone || directory.users.has(own) || (login === undefined && !hasLogin(device))) continue;
      if (login === keyId || (record?.issue ?? 0) * 1_000 > Date.parse(previous[0]?.replacedAt ?? ''))
        moved.push(device);
      else others.push({ device, state: previous.some((key) => key.keyId === login) ? 'old' : 'unseen' });
    }
    return { ...summary, logins, moved, devices: others };
  });

  // Revokes no password, so that the simulator can use the names again.
  route(DEVICES.removeSimulated, async ({ body: { dryRun, stopped } }, request) => {
    const entries = stopped?.flatMap((own) => devices.entry(devices.nameOf(own)) ?? []) ?? devices.entries();
    const marked = entries.filter((each) => each.meta?.manufacturer === SIMULATOR);
    const ownOf = ({ device }: DeviceEntry): string => devices.ownName(device);
    return edit(request, marked.map(ownOf), async (editor) => {
      const simulated = marked.filter((each) => editor.directory.records.get(ownOf(each))?.isRemoved !== false);
      // A running simulated device would reappear with its next reading, and would no longer be marked as simulated.
      // A connected device may be in a dropout, so it counts as running while any device of its fleet reports.
      const fleetOf = (each: DeviceEntry): string => ownOf(each).replace(/-[^-]*$/, '');
      const isOnline = (each: DeviceEntry): boolean => each.availability === 'online';
      const reporting = simulated.filter(
        (each) => isOnline(each) && clock.wallMs() - (each.lastSeenMs ?? 0) < RUNNING_MS,
      );
      const fleets = new Set(stopped ? [] : reporting.map(fleetOf));
      const found = simulated.filter((each) => !isOnline(each) || !fleets.has(fleetOf(each)));
      const running = simulated.length - found.length;
      if (running > 0 && found.length === 0)
        throw new LatticeError('REFUSED_FOR_SAFETY', 'Simulated devices are online; stop the simulator first.');
      if (!dryRun)
        await auditOf(request, { simulated: found.length })({ site }, async () => {
          for (const batch of chunksOf(found, FORGOTTEN_AT_ONCE)) {
            const topics = batch.flatMap((each) => AVAILABILITY_TOPICS[each.input ?? '']?.(ownOf(each)) ?? []);
            await Promise.all(topics.map((topic) => editor.publish(topic, '', true)));
            await accounts.forgetDevices(editor, batch.map(ownOf));
          }
        });
      return { site, devices: found.map(({ device }) => device).sort(), ...(running > 0 && { running }) };
    });
  });
}

/** By input, the retained topics outside Lattice's own that a simulated device leaves. */
const AVAILABILITY_TOPICS: Record<string, (device: string) => string> = {
  tasmota: (device) => `tele/${device}/LWT`,
  zigbee2mqtt: (device) => `zigbee2mqtt/${device}/availability`,
};
