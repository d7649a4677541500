import type { FastifyInstance } from 'fastify';
import { type AccountDirectory, mergeGrants } from '../../../core/auth/index.ts';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { ENROLMENT, type WaitingPi } from '../../../core/operations/enrolment.ts';
import { type Audit, addDevice, assertName, rotateDevice } from '../../../core/site/accounts/index.ts';
import { changeLabel, editDevices } from '../../admin/index.ts';
import { auditedRequest, auditLogOf } from '../../api/audit.ts';
import { actorOf, adminAccess, router } from '../../api/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';
import { accountsOf } from '../edits/routes.ts';
import { enrolments } from './enrolments.ts';

const REQUESTS_MAX = 64;

const NEEDS = ['admin', 'alerts', 'authority', 'collections', 'devices', 'edits'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Lets the Pis of a fleet image ask for a login, and operators approve them. */
export const enrolment = defineFeature({
  name: 'enrolment',
  needs: NEEDS,
  start: (site) => ({ routes: (app) => routes(app, site), tokens: (read) => enrolments(site).list(read) }),
});

function routes(app: FastifyInstance, site: Given): void {
  const { config, admin, devices, alerts, edits } = site;
  const { assertAdmin, accountSite } = adminAccess(config);
  const route = router(app, { assertAdmin });
  const inFlight = quotasOf(app).of('enrolment requests', REQUESTS_MAX);
  /** A flashed Pi has readings, but no account record. */
  const isInUse = (login: string, { records }: AccountDirectory): boolean =>
    records.has(login) ? !records.get(login)?.isRemoved : devices.has(devices.nameOf(login));

  route(ENROLMENT.token, ({ body, user }, request) =>
    enrolments(site).create(body, user, { act: ENROLMENT.token.audit, details: actorOf(request) }),
  );
  route(ENROLMENT.ask, async ({ body }, { protocol, ip }) => {
    if (protocol !== 'https') throw new LatticeError('USAGE', 'Enrolment needs HTTPS.');
    if (!site.authority.directory.isComplete) throw new LatticeError('UNREACHABLE', 'The gateway is still starting.');
    if (!inFlight.take(ip, 1)) throw new LatticeError('QUOTA_EXCEEDED', 'The site is busy.');
    try {
      return await enrolments(site).ask(body, ip, ENROLMENT.ask.audit);
    } finally {
      inFlight.add(ip, -1);
    }
  });
  route(ENROLMENT.list, async (): Promise<WaitingPi[]> => {
    const waiting = await enrolments(site).waiting();
    const claims = Map.groupBy(waiting, ({ login }) => login);
    return waiting
      .sort((one, other) => one.sinceMs - other.sinceMs)
      .map(({ id, login, address, sinceMs, token: { fleet, location } }) => ({
        id,
        device: login,
        fleet,
        address,
        sinceMs,
        location,
        replaces: isInUse(login, site.authority.directory) ? devices.nameOf(login) : undefined,
        isContested: claims.get(login)?.length !== 1,
      }));
  });
  route(ENROLMENT.reject, async ({ params: { id } }, request) => {
    const { login: device } = await enrolments(site).find(id);
    const act = { act: ENROLMENT.reject.audit, details: { id, device, ...actorOf(request) } };
    await enrolments(site).decide(id, { isRejected: true }, act);
    return { id, device };
  });
  route(ENROLMENT.approve, async ({ params: { id }, body, user }, request) => {
    const { login, token } = await enrolments(site).find(id);
    const present = devices.nameOf(login);
    const device = body.name ?? present;
    assertName(device);
    return editDevices(
      accountSite(),
      admin.clock,
      async (editor) => {
        const [record, isReplaced] = [editor.directory.records.get(login), isInUse(login, editor.directory)];
        const isOther = isReplaced && (record?.poll || record?.httpKind || record?.acl?.publish?.length);
        if (isOther || editor.directory.users.has(login) || devices.ownName(present) !== login)
          throw new LatticeError('ACCOUNT_EXISTS', `The name ${login} belongs to something that is not this Pi.`);
        if (isReplaced && !body.replace)
          throw new LatticeError(
            'ACCOUNT_EXISTS',
            `${present} has this serial number. Confirm that this Pi replaces it.`,
          );
        const { hubs, roleOf } = accountsOf(editor.directory);
        const who = { user, hubs, roleOf: (name: string) => (name === login ? 'device' : roleOf(name)) };
        const rename = (dryRun: boolean) =>
          device !== present && edits()?.rename(present, { to: device, dryRun }, { ...who, audit: (start) => start() });
        // An unusable name must leave the Pi waiting, and an earlier login valid.
        try {
          await rename(true);
        } catch (error) {
          if (codeOf(error) !== 'ACCOUNT_EXISTS' || who.roleOf(device) === 'user') throw error;
          const advice = `If this Pi replaces it, approve it without a name, then run \`lattice device merge ${device} ${present} --keep old\`.`;
          throw new LatticeError('ACCOUNT_EXISTS', `There is already a device named ${device}. ${advice}`);
        }
        const audit: Audit = (details, action) =>
          auditedRequest(admin, request, { ...details, id, name: device, fleet: token.fleet, isReplaced }, action);
        const { issue } = await (isReplaced
          ? rotateDevice(editor, login, { audit })
          : addDevice(editor, login, { acl: mergeGrants({}), audit }));
        await rename(false);
        const { label, location = isReplaced ? undefined : token.location } = body;
        if (label !== undefined || location !== undefined)
          await changeLabel(
            auditLogOf(admin),
            device,
            { ...(label !== undefined && { label }), ...(location !== undefined && { location }) },
            { act: DEVICES.label.audit, details: { site: config.site, ...actorOf(request) } },
            (change) => alerts()?.writesOfMove(change) ?? [],
          );
        // Last, so that the first reading already finds the name and the location.
        await enrolments(site).decide(id, { issue });
        return { id, device, ownName: login, isReplaced };
      },
      { names: [login, present, device, devices.ownName(device)] },
    );
  });
}
