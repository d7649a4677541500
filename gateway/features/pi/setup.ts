import { allSiteKeys } from '../../../core/auth/index.ts';
import { siteArtifactKey } from '../../../core/device/artifacts/index.ts';
import {
  isSignedFor,
  SETUP_REPORT,
  SETUP_SETTING,
  type SetupReport,
  signChange,
  signedChangesIn,
} from '../../../core/device/setup/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { PI, type PiInstaller, type PiSetup } from '../../../core/operations/pi.ts';
import { auditedRequest } from '../../api/audit.ts';
import type { Route } from '../../api/router.ts';
import type { Site } from '../../wiring/index.ts';

/** Leaves room for other settings in a shadow request of 8 KiB. */
const QUEUE_BYTES_MAX = 7_000;

const usage = (text: string): LatticeError => new LatticeError('USAGE', text);

/** Reads and changes a Pi's sensors and inputs, through its shadow. */
export function setupRoutes(route: Route, parts: Site, installer: () => Promise<PiInstaller>): void {
  const { config, devices, fleet, admin } = parts;
  const { site } = config;

  function read(name: string) {
    const [entry, device] = [devices.entry(name), devices.ownName(name)];
    const shadow = fleet.shadows?.get(site, device);
    const { desired = {}, reported = {} } = shadow?.state ?? {};
    if (!devices.has(name)) throw usage(devices.warning([name]) || `There is no device named ${name}.`);
    if (entry?.meta?.manufacturer !== 'lattice-shim') throw usage(`${name} is not a Pi, or has not connected yet.`);
    if (entry.meta.updates === false) throw usage(`${name} takes no changes, since its shim.yaml has no \`updates\`.`);
    const report = reported[SETUP_REPORT] as SetupReport | undefined;
    if (!Array.isArray(report?.changes) || !Array.isArray(report.items))
      throw usage(
        `${name} has not reported its inputs. If its shim is 0.6.0 or older, update it with \`lattice rollout\`.`,
      );
    const taken = report.changes.findLast(({ state }) => state !== 'waiting')?.version ?? 0;
    const target = { site, device, to: report.key };
    const refusals = [reported['refused'] ?? []].flat() as { setting?: string; reason: string; version: number }[];
    const refusal = refusals.find(
      (each) => each?.setting === SETUP_SETTING && each.version === shadow?.version,
    )?.reason;
    // A change that the Pi refuses is dropped with the next one. Versions must be consecutive, so that no forged one can use them up.
    const queue = (signedChangesIn(desired[SETUP_SETTING]) ?? [])
      .filter(({ version }) => version > taken)
      .filter(({ version }, at) => refusal === undefined && version === taken + at + 1);
    const items = report.items.map((item) => {
      const status = entry.metrics[`${item.name}_status`];
      return typeof status === 'string' ? { ...item, status } : item;
    });
    const next = { ...target, version: taken + queue.length + 1 };
    const isOnline = entry.availability === 'online';
    const setup: PiSetup = { ...report, items, next, queued: queue.map(({ version }) => version), refusal, isOnline };
    return { setup, queue, shadowVersion: shadow?.version ?? 0 };
  }

  route(PI.setup, ({ params }) => read(devices.inPath(params)).setup);
  route(PI.change, async ({ params, body: { signed, ...options }, user }, request) => {
    const [name, files, key] = [devices.inPath(params), await installer(), siteArtifactKey(config.siteKey)];
    const { setup, queue, shadowVersion } = read(name);
    const { next } = setup;
    if (signed && Object.keys(options).length > 0) throw usage('Give either `signed` or options.');
    if (signed && signed.version !== next.version) throw usage(`${name} was changed meanwhile. Try again.`);
    // After a rotation of the site key, the queued changes get the new key's signature too.
    const siteKeys = allSiteKeys(config).map((each) => siteArtifactKey(each).publicKey);
    const earlier = queue.map((each) => (isSignedFor(each, next, siteKeys) ? signChange(each, next, key) : each));
    const changes = [...earlier, signed ?? files.sealChange(options, next, key)];
    if (JSON.stringify(changes).length > QUEUE_BYTES_MAX) {
      const remedy = queue.length > 0 ? 'Wait until the Pi has taken the earlier ones' : 'Split it, or shorten its map';
      throw usage(`The change does not fit into the shadow. ${remedy}.`);
    }
    // Names only, since a command may hold a secret. The signature identifies the change.
    const { sensors, remove, map, columns, every, ...inputs } = options;
    const set = Object.entries(inputs).flatMap(([kind, all]) =>
      all.map((text) => /^[\w.-]+(?==)/.exec(text)?.[0] ?? kind),
    );
    const given = { set: [...(sensors ?? []), ...set].join(), remove: remove?.join() ?? '' };
    const details = { site, device: name, version: next.version, signature: changes.at(-1)?.signature ?? '', ...given };
    await auditedRequest(admin, request, details, async () =>
      fleet.shadows?.desire(
        site,
        next.device,
        { state: { desired: { [SETUP_SETTING]: changes } }, version: shadowVersion },
        user,
      ),
    );
    return { version: next.version };
  });
}
