import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { AccountDirectory } from '../../../core/auth/index.ts';
import { LatticeError, otherSiteAdvice } from '../../../core/base/errors/index.ts';
import { EDITS } from '../../../core/operations/edits.ts';
import { assertName } from '../../../core/site/accounts/index.ts';
import type { AdminApi } from '../../api/admin-access.ts';
import { auditedRequest } from '../../api/audit.ts';
import { router } from '../../api/router.ts';
import type { DeviceNames, EditLog, Requester, SiteEdits } from '../../edits/index.ts';
import { type Needs, TypedLimits } from '../../wiring/index.ts';

export const accountsOf = ({ users, records }: AccountDirectory): Pick<Requester, 'hubs' | 'roleOf'> => ({
  hubs: [...records].flatMap(([name, { acl }]) => (acl?.publish?.length ? name : [])),
  roleOf: (name) => (users.has(name) ? 'user' : records.get(name)?.isRemoved === false ? 'device' : undefined),
});

export function editRoutes(
  app: FastifyInstance,
  { service, log, names }: { service: SiteEdits; log: EditLog; names: DeviceNames },
  api: AdminApi,
  parts: Needs<'settings' | 'devices'>,
): void {
  const { site } = api.config;
  const { directory } = api.authenticator;
  const route = router(app);
  const requester = (request: FastifyRequest, details: object): Requester => ({
    user: request.identity?.username ?? '',
    audit: (action, more) =>
      auditedRequest(
        api,
        request,
        JSON.parse(JSON.stringify({ site, ...details, ...more, dryRun: undefined })),
        action,
      ),
    ...accountsOf(directory),
  });
  const checked = (params: { site: string; device: string }, to: string): string => {
    if (params.site !== site)
      throw new LatticeError(
        'USAGE',
        `This gateway manages the devices of the site ${site}. ${otherSiteAdvice(params.site)}`,
      );
    for (const name of [params.device, to]) assertName(name);
    return params.device;
  };
  route(EDITS.delete, ({ body: typed, user }, request) => {
    const body = new TypedLimits(parts, { user, storedUnits: typed.storedUnits, devices: typed.device }).range(typed);
    return service.delete(body, requester(request, body));
  });
  route(EDITS.rename, ({ params, body }, request) =>
    service.rename(checked(params, body.to), body, requester(request, { ...params, ...body })),
  );
  route(EDITS.merge, ({ params, body }, request) =>
    service.merge(checked(params, body.to), body, requester(request, { ...params, ...body })),
  );
  route(EDITS.log, () => fullEdits(log, parts.devices.has));
  route(EDITS.list, () => recentEdits(log, names));
}

export const fullEdits = (log: EditLog, isTaken: (name: string) => boolean) =>
  log.edits.map((edit) => {
    const { state, driver } = log.statusOf(edit.id);
    return { edit, isDone: state === 'done', driver, isVacated: edit.kind !== 'delete' && !isTaken(edit.from) };
  });

export const recentEdits = (log: EditLog, names: DeviceNames) => ({
  edits: log.edits
    .map((edit) => ({
      id: edit.id,
      summary: edit.summary,
      ...log.statusOf(edit.id),
      ...(edit.kind === 'delete' && { deletes: { devices: edit.devices, fromMs: edit.fromMs, toMs: edit.toMs } }),
    }))
    .filter(({ state }, at, all) => state !== 'done' || at >= all.length - 20),
  renamed: names.renamed,
});
