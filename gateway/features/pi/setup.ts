import { LatticeError } from '../../../core/base/errors/index.ts';
import { siteArtifactKey } from '../../../core/device/artifacts/index.ts';
import {
  CHANGES_MAX,
  type ChangeOutcome,
  SETUP_REPORT,
  SETUP_SETTING,
  type SetupReport,
  type SignedChange,
  sealChange,
  signedChangesIn,
} from '../../../core/device/setup/index.ts';
import { PI, type PiSetup, type SetupOptions } from '../../../core/operations/pi.ts';
import { auditedRequest } from '../../api/audit.ts';
import type { Route } from '../../api/router.ts';
import type { Needs } from '../../wiring/index.ts';

/** Leaves room for other settings in a shadow request of 8 KiB. */
const QUEUE_BYTES_MAX = 7_000;

const usage = (text: string): LatticeError => new LatticeError('USAGE', text);

type Given = Needs<'admin' | 'devices' | 'fleet'>;

export type PiSetups = ReturnType<typeof piSetups>;

/** Reads and changes a Pi's sensors and inputs, through its shadow. */
export function piSetups(parts: Given, hasInstallLine: (login: string) => Promise<boolean>) {
  const { config, devices, fleet, admin } = parts;
  const { site } = config;

  /** Resolves with `unavailable` for a Pi that takes no changes. Throws USAGE for any other device. */
  async function read(name: string) {
    const [entry, device] = [devices.entry(name), devices.ownName(name)];
    const isPolled = admin.authenticator.directory.records.get(device)?.poll !== undefined;
    if (entry === undefined && !isPolled && (await hasInstallLine(device)))
      return { unavailable: `${name} has not connected yet.` };
    if (!devices.has(name)) throw usage(devices.warning([name]) || `There is no device named ${name}.`);
    if (isPolled || entry?.meta?.manufacturer !== 'lattice-shim')
      throw usage(`${name} is not a Pi, or has not connected yet.`);
    if (entry.meta.updates === false)
      return { unavailable: `${name} takes no changes, since its shim.yaml has no \`updates\`.` };
    const { state, version: shadowVersion = 0 } = fleet.shadows.get(site, device) ?? {};
    const report = state?.reported?.[SETUP_REPORT] as SetupReport | undefined;
    if (!Array.isArray(report?.changes) || !Array.isArray(report.items)) {
      const remedy = `If its shim is too old for that, update it with a new install line: lattice device add ${name} --kind pi`;
      return { unavailable: `${name} has not reported its inputs. ${remedy}` };
    }
    const refusals = [state?.reported?.['refused']].flat() as { setting: string; reason: string; version: number }[];
    const refusal = refusals.find((each) => each?.setting === SETUP_SETTING && each.version === shadowVersion);
    const sent = signedChangesIn(state?.desired?.[SETUP_SETTING]) ?? [];
    const taken = report.changes.findLast(({ state }) => state !== 'waiting')?.version ?? 0;
    // Refused changes are dropped with the next one. Versions must be consecutive, so that no forged one can use them up.
    const queue = sent
      .filter(({ version }) => refusal === undefined && version > taken)
      .filter(({ version }, at) => version === taken + at + 1);
    const outcomes = new Map<number, ChangeOutcome>(report.changes.map((each) => [each.version, each]));
    for (const { version } of queue) if (!outcomes.has(version)) outcomes.set(version, { version, state: 'queued' });
    if (refusal) {
      // The Pi refuses the setting as a whole, even one without a new change.
      const fresh = sent.map(({ version }) => version).filter((version) => version > taken);
      for (const version of [...fresh, sent.at(-1)?.version ?? taken + 1])
        outcomes.set(version, { version, state: 'refused', reason: refusal.reason });
    }
    const setup: PiSetup = {
      ...report,
      items: report.items.map((item) => {
        const status = entry.metrics[`${item.name}_status`];
        return typeof status === 'string' ? { ...item, status } : item;
      }),
      changes: [...outcomes.values()],
      since: sent[0]?.version ?? taken,
      next: { site, device, to: report.key, version: taken + queue.length + 1 },
      isOnline: entry.availability === 'online',
    };
    return { setup, queue, shadowVersion };
  }

  /** The shadow update that queues a change after those that `read` found. Throws USAGE. */
  async function changed(
    name: string,
    found: Awaited<ReturnType<typeof read>>,
    options: SetupOptions,
    signed?: SignedChange,
  ) {
    // Loaded on demand, since it brings the Modbus code along.
    const { changeOf } = await import('../../../core/device/setup/change.ts');
    const { unavailable, setup, queue, shadowVersion } = found;
    if (setup === undefined) throw usage(unavailable);
    const { device, version } = setup.next;
    if (signed && Object.keys(options).length > 0) throw usage('Give either `signed` or options.');
    if (signed && signed.version !== version) throw usage(`${name} was changed meanwhile. Try again.`);
    const change = signed ?? sealChange(changeOf(options), setup.next, siteArtifactKey(config.siteKey));
    const changes = [...queue, change];
    if (changes.length > CHANGES_MAX || JSON.stringify(changes).length > QUEUE_BYTES_MAX) {
      const remedy = queue.length > 0 ? 'Wait until the Pi has taken the earlier ones' : 'Split it, or shorten its map';
      throw usage(`The change does not fit into the shadow. ${remedy}.`);
    }
    const update = { state: { desired: { [SETUP_SETTING]: changes } }, version: shadowVersion };
    return { device, version, signature: change.signature, update };
  }
  return { read, changed };
}

export function setupRoutes(
  route: Route,
  { config: { site }, devices, fleet, admin }: Given,
  { read, changed }: PiSetups,
): void {
  route(PI.setup, async ({ params }) => {
    const found = await read(devices.inPath(params));
    return found.setup === undefined ? found : found.setup;
  });
  route(PI.change, async ({ params, body: { signed, ...options }, user }, request) => {
    const name = devices.inPath(params);
    const { device, version, signature, update } = await changed(name, await read(name), options, signed);
    const details = { site, device: name, version, signature, ...namesIn(options) };
    await auditedRequest(admin, request, details, async () => fleet.shadows.desire(site, device, update, user));
    return { version };
  });
}

/** For the audit log, which gets no command line, since one may hold a secret. */
function namesIn({ sensors = [], remove = [], map, columns, every, ...inputs }: SetupOptions) {
  const names = Object.entries(inputs).flatMap(([kind, all]) =>
    all.map((text) => /^[\w.-]+(?==)/.exec(text)?.[0] ?? kind),
  );
  return { set: [...sensors, ...names].join(), remove: remove.join() };
}
