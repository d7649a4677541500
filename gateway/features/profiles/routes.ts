import { isDeepStrictEqual } from 'node:util';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { nearNames } from '../../../core/history/index.ts';
import {
  PROFILES,
  type Profile,
  type ProfileView,
  type TypedProfile,
  typedProfileSchema,
} from '../../../core/operations/profiles.ts';
import { selects } from '../../../core/protocol/devices/selector.ts';
import { looksLikeSecret, mergePatch, type ShadowState } from '../../../core/protocol/index.ts';
import { sentIn } from '../../../core/protocol/units/assumed.ts';
import { actorOf, adminAccess, router } from '../../api/index.ts';
import { writeBack } from '../../api/write-back.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import { type Collection, withRevision } from '../../collections/index.ts';
import { byPrecedence, selectorOf } from '../../metrics/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { refuse } from '../metrics/site-metrics.ts';
import { idOf, SECRET_RECORDS } from '../secrets/collection.ts';
import { checkedProfile, PROFILES_MAX } from './check.ts';

type Given = Needs<'beforeFormula' | 'devices' | 'settings' | 'state'>;

export function profileRoutes(app: FastifyInstance, site: Given, records: Collection<Profile>): void {
  const { devices } = site;
  const [route, { assertAdmin }] = [router(app), adminAccess(site.config)];
  const readAll = async (): Promise<Profile[]> => [...(await records.read()).records.values()].sort(byPrecedence);
  const viewsOf = async (all: Profile[]): Promise<ProfileView[]> => {
    const hasTerms = all.some(({ where }) => where);
    if (hasTerms) await devices.labels.catchUp();
    const names = all.length > 0 ? await devices.matching(undefined) : [];
    const facts = hasTerms ? names.map(devices.factsOf) : [];
    return all.map((profile) => {
      const selector = selectorOf(profile);
      const matched = names.filter((name, at) => selects(selector, name, facts[at]));
      return { ...withRevision(profile), matches: matched.length, examples: matched.slice(0, 10) };
    });
  };
  const viewOf = async (profile: Profile): Promise<ProfileView> => (await viewsOf([profile]))[0] as ProfileView;
  const find = (all: Profile[], name: string): Profile | undefined =>
    all.find((each) =>
      name.includes('*') ? isDeepStrictEqual(selectorOf(each), selectorOf({ devices: [name] })) : each.name === name,
    );
  const unknown = (all: Profile[], name: string, advice = ''): never => {
    const names = all.map((each) => each.name);
    const text = name.includes('*') ? `No profile selects exactly ${name}.` : `There is no profile named ${name}.`;
    throw new LatticeError('PROFILE_UNKNOWN', text + (nearNames(name, names) || advice));
  };

  async function save(
    request: FastifyRequest,
    target: { id: string; revision?: string | undefined },
    storedUnits: boolean | undefined,
    next: (known: Profile | undefined) => TypedProfile,
  ): Promise<ProfileView> {
    const typing = { user: request.identity?.username ?? '', storedUnits };
    const before = await records.get(target.id);
    if (next(before).where) await devices.labels.catchUp();
    const checked = (known: Profile | undefined): Profile => checkedProfile(site, next(known), known, typing);
    let write = (): Promise<Profile> =>
      records.change(target, undefined, async (known, draft) => {
        const after = checked(known);
        if (changesPis(known, after)) assertAdmin(request);
        if (!known && (await draft.all()).size >= PROFILES_MAX) refuse(`A site may have ${PROFILES_MAX} profiles.`);
        draft.act = { act: PROFILES.set.audit, details: { ...audited(after), ...actorOf(request) } };
        return after;
      });
    for (const [metric, { formula }] of Object.entries(checked(before).metrics ?? {})) {
      const [guard, inner] = [site.beforeFormula(), write];
      if (guard && formula && formula !== before?.metrics?.[metric]?.formula)
        write = () => guard('*', metric, formula, inner);
    }
    return viewOf(await write());
  }

  route(PROFILES.list, async () => viewsOf(await readAll()));
  route(PROFILES.get, async ({ params: { name } }) => {
    const all = await readAll();
    return viewOf(find(all, name) ?? unknown(all, name));
  });
  route(
    PROFILES.set,
    ({ body: { storedUnits, ...profile }, query }, request) =>
      save(request, { id: profile.name, ...query }, storedUnits, () => profile),
    writeBack({
      view: PROFILES.set.response,
      async stored({ name }) {
        const known = await records.get(String(name));
        return known && viewOf(known);
      },
    }),
  );
  route(PROFILES.edit, async ({ params: { name }, body: { storedUnits, ...patch }, query }, request) => {
    const all = await readAll();
    const isPattern = name.includes('*');
    const id = find(all, name)?.name ?? (isPattern ? nameFor(name, all) : name);
    const isRemoval = Object.values(patch.metrics ?? {}).some(
      (each) => !each || Object.values(each).every((v) => v === null),
    );
    const mayAdd = isPattern ? !isRemoval : (patch.devices ?? patch.where);
    return save(request, { id, ...query }, storedUnits, (known) => {
      if (!known && !mayAdd) unknown(all, name, isPattern ? '' : ' To add it, say which devices it is for.');
      const first = structuredClone(known) ?? { name: id, ...(isPattern && { devices: [name] }) };
      // `kind` and `counter` both say whether the metric is a counter, so one replaces the other.
      for (const [metric, change] of Object.entries(patch.metrics ?? {})) {
        const setting = (first as Profile).metrics?.[metric];
        if (change === null && !setting) refuse(`The profile ${id} has nothing for ${metric}.`);
        if (setting && (change?.kind ?? change?.counter ?? undefined) !== undefined)
          for (const key of ['kind', 'counter'] as const) delete setting[key];
        // As for a device, the conversion replaces an earlier calibration, which would otherwise cover it.
        if (setting && change?.sentIn)
          for (const key of Object.keys(sentIn(metric, change.sentIn))) delete setting[key as keyof typeof setting];
      }
      return typedProfileSchema.parse(mergePatch(first as ShadowState, patch as ShadowState));
    });
  });
  route(PROFILES.remove, async ({ params: { name }, query }, request) => {
    const all = await readAll();
    const id = find(all, name)?.name ?? name;
    const act = { act: PROFILES.remove.audit, details: { name: id, ...actorOf(request) } };
    await records.change({ id, ...query }, act, (known, draft) => {
      if (draft.modRevision === 0) unknown(all, name);
      if (changesPis(known)) assertAdmin(request);
      // A later profile of this name must not inherit the secrets.
      draft.writes.push({ op: 'delete', range: { prefix: SECRET_RECORDS.prefix + idOf({ profile: id }) } });
      return undefined;
    });
  });
}

/** Changing a Pi's sensors or program needs an administrator, also through a profile. */
function changesPis(before: Profile | undefined, after?: Profile): boolean {
  const forPis = (of?: Profile) => {
    const { name, metrics, shadow, ...rest } = of ?? {};
    return of && (of.sensors || of.program) ? rest : undefined;
  };
  return !isDeepStrictEqual(forPis(before), forPis(after));
}

/** A free name for the profile of a pattern, such as `hive` for `hive-*`. */
function nameFor(pattern: string, all: Profile[]): string {
  const stem =
    pattern
      .match(/[A-Za-z0-9]+/g)
      ?.join('-')
      .slice(0, 58) ?? 'all';
  for (let count = 1; ; count++) {
    const name = count === 1 ? stem : `${stem}-${count}`;
    if (!all.some((each) => each.name === name)) return name;
  }
}

/** The audit log is kept for good, so it does not get a shadow setting that looks like a key. */
function audited(profile: Profile): Act['details'] {
  const hide = (key: string, value: unknown): unknown => (looksLikeSecret(key) ? '(hidden)' : value);
  const shadow = profile.shadow && JSON.parse(JSON.stringify(profile.shadow, hide));
  return { ...(profile as Act['details']), ...(shadow && { shadow }) };
}
