import type { FastifyInstance } from 'fastify';
import { serial } from '../../../core/base/structures/index.ts';
import { nearNames } from '../../../core/history/index.ts';
import { type Remark, SITE_FILE, type Waiting } from '../../../core/operations/site-file.ts';
import { matchesPattern, storedName } from '../../../core/protocol/index.ts';
import { adminAccess, auditedRequest, callAs, isRefusal, router } from '../../api/index.ts';
import type { Call, Section } from '../../collections/index.ts';
import { fieldsOf } from '../../devices/registry/quantity.ts';
import { defineFeature, importedAmong, type Needs } from '../../wiring/index.ts';
import { declaredIn, exported, idOf, jsonSchemaOf } from './forms.ts';
import { planOf, type Records, reasonOf, type Step } from './plan.ts';

/** One request writes for this long, so that the client can show progress, and need not wait without a limit. */
const WRITE_MS_MAX = 20_000;
/** Similar names are looked up for this many waiting records, since each takes a look at the devices. */
const HINTS_MAX = 50;
const COMPARED_MAX = 2_000;
/** Limits how many patterns are compared with every device, so that a large fleet does not stall the gateway. */
const COMPARISONS_MAX = 2_000_000;

const NEEDS = ['admin', 'authenticator', 'devices', 'features', 'settings'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Exports the sections of all features as one document, and applies such a document through their own operations. */
export const siteFile = defineFeature({
  name: 'site file',
  needs: NEEDS,
  start: (site) => ({ routes: (app) => serve(app, site) }),
});

function serve(app: FastifyInstance, site: Given): void {
  const route = router(app, adminAccess(site.config));
  const sections = () => site.features.with('sections').flatMap((each) => each.sections);
  const inTurn = serial();
  route(SITE_FILE.export, async (_, request) => {
    const all = exported(await read(sections(), callAs(request)));
    const units = site.settings.current.units === 'us' && { storedUnits: true };
    return { ...all, site: { ...units, ...all.site }, schema: jsonSchemaOf(sections()) };
  });
  route(SITE_FILE.waiting, async (_, request) => {
    const naming = sections().filter(({ refs }) => refs);
    return waitingIn(site, await read(naming, callAs(request)));
  });
  route(SITE_FILE.apply, ({ body, user }, request, reply) =>
    inTurn(async () => {
      const [call, { clock, devices }] = [callAs(request), site];
      const context = { call, user, renamed: (device: string) => devices.warning([device], 'stored') };
      const { errors, warnings, steps, after } = await planOf(body, await read(ordered(sections()), call), context);
      const changes = steps.map(({ change }) => change);
      const result = { errors, warnings, changes, waiting: errors[0] ? [] : await waitingIn(site, after), written: 0 };
      if (body.dryRun || errors.length > 0 || steps.length === 0) return result;
      const endMs = clock.monotonicMs() + WRITE_MS_MAX;
      const isOver = (): boolean => reply.raw.destroyed || clock.monotonicMs() > endMs;
      const details = { changes: steps.length, prune: body.prune };
      // A record that is listed as waiting needs no further warning.
      const waits = new Set(result.waiting.map(({ section, id }) => `${section} ${id}`));
      const warn = ({ change, path }: Step, message: string) =>
        waits.has(`${change.section} ${change.id}`) || warnings.push({ path, message });
      return { ...result, ...(await auditedRequest(site.admin, request, details, () => write(steps, isOver, warn))) };
    }),
  );
}

/** Puts each section after those that it follows. */
function ordered(all: Section[]): Section[] {
  const sorted = new Set<Section>();
  const add = (one: Section): void => {
    for (const other of all) if (one.follows?.includes(other.key)) add(other);
    sorted.add(one);
  };
  all.forEach(add);
  return [...sorted];
}

async function read(sections: Section[], call: Call): Promise<Records> {
  const stored: Records = new Map();
  for (const each of sections)
    stored.set(each, new Map((await each.read(call)).map((one) => [idOf(each, one), declaredIn(each, one)])));
  return stored;
}

/**
 * A step that is refused is tried again after the others, since it may need one of them: a renamed automation can take its switch only
 * once the old one is removed. Any other failure ends the run. `warn` gets the warnings of a write, such as why a rule cannot fire.
 */
async function write(
  steps: Step[],
  isOver: () => boolean,
  warn: (step: Step, text: string) => void,
): Promise<{ written: number; errors: Remark[] }> {
  let [written, left] = [0, steps];
  for (;;) {
    const refused = new Map<Step, Remark>();
    for (const step of left) {
      if (written > 0 && isOver()) return { written, errors: [] };
      try {
        for (const text of Object(await step.run()).warnings ?? []) warn(step, text);
        written++;
      } catch (error) {
        if (!isRefusal(error)) throw error;
        refused.set(step, { path: step.path, message: `${step.change.id}: ${reasonOf(error)}`.replace(/^: /, '') });
      }
    }
    if (refused.size === 0 || refused.size === left.length) return { written, errors: [...refused.values()] };
    left = [...refused.keys()];
  }
}

/** The records that name a device which has neither reported nor stored history, or a metric that their device has not sent. */
async function waitingIn(site: Given, all: Records): Promise<Waiting[]> {
  const named = [...all].flatMap(([section, records]) =>
    Array.from(records, ([id, record]) => {
      const refs = section.refs?.(record).filter(({ site, device }) => !site && device && device !== '*');
      return { section: section.key, id, refs: (refs ?? []) as { device: string; metric?: string }[] };
    }),
  );
  const names = [...new Set(named.flatMap(({ refs }) => refs.map(({ device }) => device)))];
  const [reported, imported] = [site.devices.names(), new Set(await importedAmong(site, names))];
  const patterns = names.filter((name) => name.includes('*')).slice(0, COMPARISONS_MAX / (reported.length + 1));
  const unmatched = new Set(patterns.filter((pattern) => !reported.some((name) => matchesPattern(pattern, name))));
  const known = [...site.devices.everyName().take(COMPARED_MAX)];
  let hints = HINTS_MAX;
  const hintFor = (typed: string, names: string[]): string =>
    hints-- > 0 && !names.includes(typed) ? nearNames(typed, names, false) : '';
  return named.flatMap(({ refs, ...record }) => {
    const missing = new Map<string, string>();
    for (const { device, metric } of refs) {
      if (device.includes('*') ? !unmatched.has(device) : imported.has(device)) continue;
      const entry = site.devices.entry(device);
      if (entry?.lastSeenMs === undefined) missing.getOrInsertComputed(device, () => hintFor(device, known));
      else if (metric !== undefined && !fieldsOf(entry).includes(storedName(metric, fieldsOf(entry))))
        missing.set(`${device}:${metric}`, hintFor(metric, fieldsOf(entry)));
    }
    const hint = [...missing.values()].join('').trim() || undefined;
    return missing.size > 0 ? { ...record, waitsFor: [...missing.keys()], hint } : [];
  });
}
