import { randomUUID } from 'node:crypto';
import type { FastifyInstance } from 'fastify';
import type { AccountDirectory } from '../../../core/auth/index.ts';
import { LatticeError, otherSiteAdvice } from '../../../core/base/errors/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { type DeviceLabels, withoutSecrets } from '../../../core/protocol/index.ts';
import { assertName } from '../../../core/site/accounts/index.ts';
import {
  callThroughBroker,
  changeLabel,
  editDevices,
  type LabelMirror,
  readLabels,
  type WritesOfMove,
} from '../../admin/index.ts';
import type { AdminApi } from '../../api/admin-access.ts';
import { adminAccess } from '../../api/admin-access.ts';
import { actorOf, auditedRequest, auditLogOf } from '../../api/audit.ts';
import { router } from '../../api/router.ts';
import type { DeviceNames } from '../../edits/index.ts';
import { readLog } from './read-log.ts';

const LOGS_TIMEOUT_MS = 10_000;

export function deviceRoutes(
  app: FastifyInstance,
  api: AdminApi,
  assertDevice: (directory: AccountDirectory, own: string) => Promise<void>,
  names: DeviceNames,
  writesOfMove: (user: string) => WritesOfMove,
  mirror: LabelMirror,
): void {
  const { config, authenticator, clock } = api;
  const { site } = config;
  const { assertAdmin, accountSite } = adminAccess(config);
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

  route(DEVICES.call, async ({ params, body: { method, id = randomUUID(), ...body } }, request) => {
    const device = ownNameOf(params);
    // Omits the call's arguments from the audit entry: they may hold a secret, and read-only users can read the audit log.
    const details = { site, device, method, id };
    const call = { ...details, params: body.params, timeoutMs: body.timeoutS * 1_000 };
    return {
      device,
      id,
      result: await auditedRequest(api, request, details, () => callThroughBroker(accountSite(), clock, call)),
    };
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
