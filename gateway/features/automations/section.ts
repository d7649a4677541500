import type { z } from 'zod';
import { codeOf } from '../../../core/base/errors/index.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import { AUTOMATIONS_MAX } from '../../../core/protocol/automations/automations.ts';
import { looksLikeSecret } from '../../../core/protocol/index.ts';
import { type Plan, section } from '../../collections/index.ts';
import { type Needs, TypedLimits } from '../../wiring/index.ts';
import { selectedRefs } from '../alerts/core/index.ts';
import { refuse, writtenAction } from './actions.ts';
import { conflictOf } from './checks.ts';
import { type Directory, thresholdOf } from './core/condition.ts';
import { type Rule, switchOfRule } from './core/rule.ts';
import type { RuleBook } from './rule-book.ts';
import type { AutomationService } from './service.ts';

const schema = AUTOMATIONS.add.body.omit({ replace: true, revision: true, requireSensors: true, storedUnits: true });
type Declared = z.output<typeof schema>;

/** A webhook, or a payload with a URL's login or with a field such as `"token":` or `key=`. */
const hasSecret = (action: string): boolean =>
  /^\s*webhook\s|:\/\/[^/\s]*@/.test(action) ||
  action.matchAll(/(?<![\w-])([\w-]+)["']?\s*[:=]/g).some(([, name = '']) => looksLikeSecret(name));

export function automationsSection(
  site: Needs<'devices' | 'settings'>,
  { service, book, directory }: { service: AutomationService; book: RuleBook; directory: Directory },
) {
  const declaredOf = (rule: Rule): Declared => ({
    ...rule,
    switch: switchOfRule(rule),
    staleMs: rule.hasDefaultStale ? undefined : rule.staleMs,
    isPaused: rule.isPaused || undefined,
    onEnter: rule.onEnter.map((action) => writtenAction(action, site.config)),
    onLeave: rule.onLeave.map((action) => writtenAction(action, site.config)),
  });
  const ruleOf = async (typed: Declared, plan: Plan, known?: Declared): Promise<Rule> => {
    const rule = (await TypedLimits.of(site, { ...typed, plan })).rule(typed, known as Rule | undefined);
    return service.ruleOf({ ...rule, replace: true }, plan.user);
  };
  /** Undefined for an automation that is invalid, which its own check reports. */
  const built = new WeakMap<Declared, Promise<Rule | undefined>>();
  return section({
    key: 'automations',
    follows: ['settings', 'metrics', 'profiles', 'labels'],
    schema,
    max: AUTOMATIONS_MAX,
    idOf: ({ name }) => name,
    read: async () => (await book.rules()).map(declaredOf),
    async check(typed, plan, known) {
      const rule = await ruleOf(typed, plan, known);
      const others = Array.from(plan.after<Declared>('automations').values(), (other) =>
        built.getOrInsertComputed(other, () => ruleOf(other, { ...plan, storedUnits: true }).catch(() => undefined)),
      );
      const valid = (await Promise.all(others)).filter((other) => other && other.name !== rule.name) as Rule[];
      const conflict = conflictOf(rule, valid, directory);
      if (conflict !== undefined) refuse(conflict);
      // A pause may be an emergency stop, so only `isPaused: false` ends it.
      const isPaused = typed.isPaused ?? known?.isPaused ?? false;
      return declaredOf({ ...rule, isPaused, label: rule.label ?? known?.label });
    },
    refs(rule) {
      const threshold = thresholdOf(rule as Declared & Rule);
      const commanded = [...rule.onEnter, ...rule.onLeave].map((text) => /^(?:call|shadow) (\S+)/.exec(text)?.[1]);
      const named = [rule.switch?.split(':')[0], ...commanded].flatMap((device) => (device ? { device } : []));
      return [...(threshold ? selectedRefs(rule, threshold) : []), ...named];
    },
    async write(rule, call, known) {
      const params = { name: rule.name };
      await call(AUTOMATIONS.add, { body: { ...rule, replace: true, storedUnits: true } }).catch(async (error) => {
        // Two automations can trade switches only if one gives up its own first. It is added again after the other has moved.
        if (codeOf(error) === 'AUTOMATION_CONFLICT' && known && known.switch !== rule.switch)
          await call(AUTOMATIONS.remove, { params });
        throw error;
      });
      if (known?.isPaused && !rule.isPaused) await call(AUTOMATIONS.resume, { params });
    },
    remove: ({ name }, call) => call(AUTOMATIONS.remove, { params: { name } }),
    isSecret: (path, text) => /^on(Enter|Leave)\./.test(path) && hasSecret(text),
  });
}
