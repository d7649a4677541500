import { randomUUID } from 'node:crypto';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import {
  type Audit,
  addDevice,
  assertName,
  forgetDevices,
  removeDevice,
  rotateDevice,
} from '../../../core/accounts/index.ts';
import { type AccountDirectory, issuedPassword, mergeGrants } from '../../../core/auth/index.ts';
import { readLog } from '../../../core/device/calls/index.ts';
import { LatticeError, otherSiteAdvice } from '../../../core/errors/index.ts';
import { type Convention, type HttpKindName, isHttpKind } from '../../../core/inputs/index.ts';
import { isLoopback } from '../../../core/net/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { type DeviceLabels, SIMULATOR, withoutSecrets } from '../../../core/protocol/index.ts';
import {
  callThroughBroker,
  changeLabel,
  deviceSettings,
  editDevices,
  httpSettings,
  kindGrants,
  type LabelMirror,
  readLabels,
  type WritesOfMove,
} from '../../admin/index.ts';
import type { AdminApi } from '../../api/admin.ts';
import { adminAccess } from '../../api/admin-access.ts';
import { actorOf, auditedRequest, auditLogOf } from '../../api/audit.ts';
import { router } from '../../api/router.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import type { DeviceNames } from '../../edits/index.ts';

const RUNNING_MS = 60_000;
const LOGS_TIMEOUT_MS = 10_000;

export function deviceRoutes(
  app: FastifyInstance,
  api: AdminApi,
  hasReadings: (device: string) => Promise<boolean>,
  names: DeviceNames,
  liveDevices: () => DeviceEntry[],
  writesOfMove: (user: string) => WritesOfMove,
  mirror: LabelMirror,
): void {
  const { config, authenticator, clock } = api;
  const { site, siteKey } = config;
  const { assertAdmin, describe, accountSite } = adminAccess(config);
  const route = router(app, { assertAdmin });
  const deviceOf = (params: { site: string; device: string }): string => {
    if (params.site !== site)
      throw new LatticeError(
        'USAGE',
        `This gateway manages the devices of the site ${site}. ${otherSiteAdvice(params.site)}`,
      );
    assertName(params.device);
    return params.device;
  };
  /** A renamed device keeps its login and its topics. */
  const ownNameOf = (params: { site: string; device: string }): string => names.ownName(deviceOf(params));
  const presentName = (own: string): string => names.nameOf(own) ?? own;
  const assertDevice = async ({ users, records }: AccountDirectory, own: string): Promise<void> => {
    if (!users.has(own) && (records.get(own)?.isRemoved === false || (await hasReadings(presentName(own))))) return;
    throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no device named ${JSON.stringify(presentName(own))}.`);
  };
  const auditOf =
    (request: FastifyRequest, more?: object): Audit =>
    (details, action) =>
      auditedRequest(api, request, { ...details, ...more }, action);
  const credentials = (device: string, issue: number, kind: Convention | HttpKindName | undefined) => {
    const password = issuedPassword(siteKey, device, issue);
    if (isHttpKind(kind)) {
      const upload = httpSettings(describe(), { device, password, kind });
      return { ...upload, isLoopback: isLoopback(upload.host) };
    }
    const { connection, setup, publishCommand } = deviceSettings(describe(), { device, password, kind });
    const { settings = publishCommand(), place = 'Publish a reading', notes = [] } = setup ?? {};
    return { ...connection, kind, settings, place, notes, isLoopback: isLoopback(connection.host) };
  };

  route(DEVICES.add, async ({ params, body: { kind } }, request) => {
    const device = deviceOf(params);
    const options = {
      acl: mergeGrants(kind ? kindGrants(kind, device) : {}),
      audit: auditOf(request, kind && { kind }),
      ownName: names.ownName(device),
      kind,
      httpKind: isHttpKind(kind) ? kind : undefined,
    };
    const { issue } = await editDevices(accountSite(), clock, (editor) => addDevice(editor, device, options), {
      names: [device],
    });
    return credentials(device, issue, kind);
  });
  route(DEVICES.rotate, async ({ params, body }, request) => {
    const device = ownNameOf(params);
    return editDevices(
      accountSite(),
      clock,
      async (editor) => {
        await assertDevice(editor.directory, device);
        const { httpKind } = editor.directory.records.get(device) ?? {};
        const { issue } = await rotateDevice(editor, device, { audit: auditOf(request) });
        return credentials(device, issue, isHttpKind(httpKind) ? httpKind : body.kind);
      },
      { names: [device] },
    );
  });
  route(DEVICES.remove, ({ params }, request) => {
    const device = ownNameOf(params);
    if (presentName(device) !== params.device)
      throw new LatticeError('ACCOUNT_NOT_FOUND', `${device} is now named ${presentName(device)}.`);
    return editDevices(
      accountSite(),
      clock,
      async (editor) => {
        // Skips the existence check if the device has a record, even a removed one, so that an interrupted removal can be repeated.
        if (editor.directory.records.get(device)?.role !== 'device') await assertDevice(editor.directory, device);
        await auditOf(request)({ site, device }, () => removeDevice(editor, device));
        return { site, device: params.device, isRemoved: true };
      },
      { names: [device] },
    );
  });
  // Revokes no password, so that the simulator can use the names again.
  route(DEVICES.removeSimulated, ({ body }, request) =>
    editDevices(accountSite(), clock, async (editor) => {
      const simulated = liveDevices().filter((each) => {
        const record = editor.directory.records.get(names.ownName(each.device));
        return each.site === site && each.meta?.manufacturer === SIMULATOR && record?.isRemoved !== false;
      });
      // A running simulated device would reappear with its next reading, and would no longer be marked as simulated.
      // A connected device may be in a dropout, so it counts as running while any device of its fleet reports.
      const fleetOf = ({ device }: DeviceEntry): string => names.ownName(device).replace(/-[^-]*$/, '');
      const isOnline = (each: DeviceEntry): boolean => each.availability === 'online';
      const reporting = simulated.filter(
        (each) => isOnline(each) && clock.wallMs() - (each.lastSeenMs ?? 0) < RUNNING_MS,
      );
      const fleets = new Set(reporting.map(fleetOf));
      const found = simulated.filter((each) => !isOnline(each) || !fleets.has(fleetOf(each)));
      const running = simulated.length - found.length;
      if (running > 0 && found.length === 0)
        throw new LatticeError('REFUSED_FOR_SAFETY', 'Simulated devices are online; stop the simulator first.');
      if (!body.dryRun)
        await auditOf(request, { simulated: found.length })({ site }, async () => {
          for (const { device, input } of found) {
            const own = names.ownName(device);
            if (input === 'tasmota') await editor.publish(`tele/${own}/LWT`, '', true);
            if (input === 'zigbee2mqtt') await editor.publish(`zigbee2mqtt/${own}/availability`, '', true);
            await forgetDevices(editor, [own]);
          }
        });
      return { site, devices: found.map(({ device }) => device).sort(), ...(running > 0 && { running }) };
    }),
  );
  route(DEVICES.call, async ({ params, body: { method, id = randomUUID(), ...body } }, request) => {
    const device = ownNameOf(params);
    // Omits the call's arguments from the audit entry: they may hold a secret, and read-only users can read the audit log.
    const details = { site, device, method, id };
    const call = { ...details, params: body.params, timeoutMs: body.timeoutS * 1_000 };
    return { device, id, result: await auditOf(request)(details, () => callThroughBroker(accountSite(), clock, call)) };
  });
  route(DEVICES.logs, ({ params, query }) => {
    const call = { site, device: ownNameOf(params), method: 'logs', timeoutMs: LOGS_TIMEOUT_MS };
    return readLog(
      (given) => callThroughBroker(accountSite(), clock, { ...call, id: randomUUID(), params: given }),
      query,
    );
  });
  route(DEVICES.label, async ({ params, query, body, user }, request) => {
    const own = ownNameOf(params);
    const device = presentName(own);
    // Falls back to the brokers' account records, since this gateway's cached copy may lack a device that was just added.
    try {
      if (!query.isNew) await assertDevice(authenticator.directory, own);
    } catch {
      await editDevices(accountSite(), clock, async ({ directory }) => assertDevice(directory, own), { names: [own] });
    }
    const act = { act: DEVICES.label.audit, details: { site, ...actorOf(request) } };
    const log = auditLogOf(api);
    return { site, device, ...(await changeLabel(log, device, body, act, writesOfMove(user))) };
  });
  route(DEVICES.labels, async ({ query, sees }, { identity }) => {
    const log = auditLogOf(api);
    const select = (revision: number): string[] | undefined => {
      if (query.device !== undefined) return [query.device];
      if (!query.changes) return undefined;
      void mirror.load();
      return mirror.changedBetween(query.revision ?? -1, revision);
    };
    const labels: DeviceLabels = await readLabels(log, query.revision, query.attributes, select);
    if (identity?.role !== 'operator') for (const each of labels.attributes ?? []) each[1] = withoutSecrets(each[1]);
    // Lists the sensors that were replaced by a merge at `atMs`. Omits a name whose login was set later, as a new sensor is using it.
    const replaced = [...names.replaced].filter(([device, atMs]) => {
      const login = authenticator.directory.records.get(names.ownName(device));
      return sees?.(device) !== false && !(login?.isRemoved === false && login.updatedMs > atMs);
    });
    if (replaced.length > 0) Object.assign(labels, { replaced });
    if (sees) {
      const renamed = names.renamed.filter(([, device]) => sees(device));
      const isSeen = ([device]: [string, unknown]): boolean => sees(device);
      return {
        ...labels,
        labels: labels.labels?.filter(isSeen),
        attributes: labels.attributes?.filter(isSeen),
        renamed,
      };
    }
    return names.revision === 0 ? labels : { ...labels, renamed: names.renamed };
  });
}
