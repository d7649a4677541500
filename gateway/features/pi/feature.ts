import { X509Certificate } from 'node:crypto';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { issuedPassword, mergeGrants } from '../../../core/auth/index.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { readPem } from '../../../core/base/files/index.ts';
import { untilDone } from '../../../core/base/time/index.ts';
import { siteArtifactKey } from '../../../core/device/artifacts/index.ts';
import { overlaysOf, sensorNames } from '../../../core/device/setup/sensors.ts';
import { encodeWanted, FIRMWARE_TRACK } from '../../../core/device/updates/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { hostOf, hostPort, isLoopback, portOf } from '../../../core/net/index.ts';
import { keyPinOf } from '../../../core/net/links/index.ts';
import { serverFile } from '../../../core/net/tls/site-certificates.ts';
import { type InstallLine, PI } from '../../../core/operations/pi.ts';
import { type Audit, type AuditNotice, addDevice, rotateDevice } from '../../../core/site/accounts/index.ts';
import { deviceBrokerUrls } from '../../../core/site/local-mesh/index.ts';
import { editDevices } from '../../admin/index.ts';
import { auditedRequest } from '../../api/audit.ts';
import type { ErrorHandler } from '../../api/errors.ts';
import { adminAccess, router } from '../../api/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { giveProfileSensors } from './profile-sensors.ts';
import { piSetups, setupRoutes } from './setup.ts';
import { INSTALL_TOKENS, installTokens } from './tokens.ts';

const REQUESTS_MAX = 32;
const RETRY_MS = 1_000;

const NEEDS = [
  'admin',
  'authenticator',
  'broker',
  'cluster',
  'collections',
  'deps',
  'devices',
  'fleet',
  'shards',
  'state',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Installs the shim on a running Pi, by a line that its owner pastes there. */
export const pi = defineFeature({ name: 'pi', needs: NEEDS, start });

const tokensOf = ({ collections, clock, config }: Needs<'collections'>) =>
  installTokens(collections.of(INSTALL_TOKENS), clock, config.siteKey);

const setupsOf = (site: Given) => piSetups(site, (login) => tokensOf(site).has(login));

/** A lock-out's notice outlives its undo, so it voids an earlier line even if no gateway had a quorum, or ran, between the two. */
export async function voidInstallLine(site: Needs<'collections'>, { act, details }: AuditNotice): Promise<void> {
  if (act === 'device.lock-out')
    await tokensOf(site).voidBefore(String(details['device']), Number(details['issuedSince']), details.performedMs);
}

function start(site: Given): Running {
  const [{ directory }, stopped] = [site.authenticator, new AbortController()];
  const followLockOut = (login: string): void => {
    const lockOut = directory.lockOuts.get(login);
    if (lockOut !== undefined)
      void untilDone(site.deps.clock, RETRY_MS, () => tokensOf(site).voidBefore(login, lockOut), stopped.signal);
  };
  directory.onChange(followLockOut);
  for (const login of directory.lockOuts.keys()) followLockOut(login);
  const stopGiving = giveProfileSensors(site, setupsOf(site));
  return {
    routes: (app) => routes(app, site),
    tokens: (read) => tokensOf(site).list(read, directory),
    stop: () => [stopped.abort(), stopGiving()],
  };
}

/** The Pi runs the response, so a refusal is a script too. It has status 200, or curl would discard it. */
const refusalScript: ErrorHandler = (error, _request, reply) => {
  const remedy = codeOf(error).startsWith('TOKEN_') ? 'Get a new line.' : 'Paste the line again later.';
  const text = `${messageOf(error)} Nothing was installed. ${remedy}`;
  return reply.type('text/plain').send(`printf '%s\\n' ${shellQuote(text)} >&2; exit 1\n`);
};

function routes(app: FastifyInstance, parts: Given): void {
  const { config, admin, devices, deps } = parts;
  const { site, siteKey, tls } = config;
  const { required, assertAdmin, describe, accountSite } = adminAccess(config);
  const [route, scriptRoute] = [router(app, { assertAdmin }), router(app, { errorHandler: refusalScript })];
  const inFlight = quotasOf(app).of('requests of install lines', REQUESTS_MAX);
  const tokens = () => tokensOf(parts);
  const installer = () => required(deps.piInstaller, 'piInstaller')();
  /** Pins both the site's certificate and the user's own, since the address that the Pi uses selects between them. */
  const pins = (): string =>
    [tls?.siteDir ? serverFile(tls.siteDir) : required(tls?.certFile, 'tls.certFile'), tls?.siteDir && tls.certFile]
      .flatMap((file) => (file ? `sha256//${keyPinOf(new X509Certificate(readPem(file)).publicKey)}` : []))
      .join(';');
  const admit = async ({ login, token }: { login: string; token: string }, request: FastifyRequest) => {
    if (request.protocol !== 'https') throw new LatticeError('USAGE', 'The line must use https://.');
    if (!inFlight.take(request.ip, 1)) throw new LatticeError('QUOTA_EXCEEDED', 'The site is busy.');
    try {
      for (const notice of parts.broker.notices.values())
        if (notice.details['device'] === login) await voidInstallLine(parts, notice);
      return await tokens().find(login, token, admin.authenticator.directory);
    } finally {
      inFlight.add(request.ip, -1);
    }
  };

  setupRoutes(route, parts, setupsOf(parts));
  route(PI.sensors, ({ query }) => {
    overlaysOf(query.check?.match(/[^,]+/g) ?? []);
    return sensorNames();
  });
  route(PI.line, async ({ params, body: { sensors }, user }, request): Promise<InstallLine> => {
    const device = devices.inPath(params);
    const [login, entry, { gateways, deviceHosts }] = [devices.ownName(device), devices.entry(device), describe()];
    const own = required(gateways.find(({ id }) => id === config.id)?.http, 'admin.gateways');
    const host = deviceHosts?.[0] ?? hostOf(own);
    // -k skips the checks of CA and date, which a new Pi cannot make. curl still checks the pin, before it sends the token.
    const curl = `curl -fsSk --pinnedpubkey ${shellQuote(pins())}`;
    // Throws if the sensors are unknown or in conflict.
    overlaysOf(sensors ?? []);
    return editDevices(
      accountSite(),
      admin.clock,
      async (editor) => {
        const record = editor.directory.records.get(login);
        // A flashed Pi has readings, but no account record.
        const isNew = editor.directory.users.has(login) || (record ? record.isRemoved : entry === undefined);
        const isOther = entry
          ? entry.meta?.manufacturer !== 'lattice-shim'
          : record?.poll || record?.httpKind || record?.acl?.publish?.length;
        if (!isNew && isOther) throw new LatticeError('ACCOUNT_EXISTS', `The device ${device} is not a Pi.`);
        if (devices.nameOf(login) !== device)
          throw new LatticeError('ACCOUNT_EXISTS', `${device} is now named ${devices.nameOf(login)}.`);
        const { token, expiresMs } = await auditedRequest(admin, request, { site, device, isNew }, async () => {
          if (isNew)
            await addDevice(editor, device, { acl: mergeGrants({}), ownName: login, audit: (_, add) => add() });
          return tokens().create(login, sensors, user, editor.directory);
        });
        const url = `https://${hostPort(host, portOf(own) ?? config.http.port)}/pi/${login}/${token}`;
        return { device, line: `${curl} ${shellQuote(url)} | sudo sh`, expiresMs, isNew, isLoopback: isLoopback(host) };
      },
      { names: [login, device], groups: ['users'] },
    );
  });
  scriptRoute(PI.script, async ({ params }, request) => {
    const { sensors } = await admit(params, request);
    const url = `https://${request.host}/pi/${params.login}/${params.token}`;
    return (await installer()).script({ url, pins: pins(), site, node: params.login }, sensors);
  });
  router(app, { errorHandler: (_error, _request, reply) => reply.code(404).send() })(
    PI.runtime,
    async ({ params, query }, request, reply) => {
      await admit(params, request);
      return (await installer()).runtime(query.arch) ?? reply.code(404).send();
    },
  );
  scriptRoute(PI.redeem, async ({ params, body }, request) => {
    const [{ login, token }, { sensors }] = [params, await admit(params, request)];
    const [files, described] = [await installer(), describe()];
    const audit: Audit = (details, action) => auditedRequest(admin, request, { ...details, from: request.ip }, action);
    // Connects to the brokers first, so that their outage does not use up the token.
    const { issue } = await editDevices(
      accountSite(),
      admin.clock,
      async (editor) => {
        await tokens().redeem(login, token, editor.directory);
        return rotateDevice(editor, login, { audit });
      },
      { names: [login], groups: ['users'] },
    );
    // The Pi would download its last OTA release again, in place of the new shim. A failure must not withhold the new password.
    const [{ shadows }, { wanted }] = [parts.fleet, FIRMWARE_TRACK];
    if (shadows.get(site, login)?.state.desired?.[wanted] !== undefined)
      await shadows
        .desire(site, login, { state: { desired: { [wanted]: encodeWanted('keep') } } }, 'install line')
        .catch((error) => request.log.warn({ reason: messageOf(error) }, 'could not withdraw the OTA release'));
    const secrets = {
      password: issuedPassword(siteKey, login, issue),
      releaseKeys: [siteArtifactKey(siteKey).publicKey],
    };
    const brokers = deviceBrokerUrls({ ...described, tlsRequired: true });
    const identity = { node: login, site, brokers, ca: described.ca, ...secrets };
    return files.settings(identity, Buffer.from(body.bootConfig, 'base64'), sensors);
  });
}
