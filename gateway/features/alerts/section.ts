import type { z } from 'zod';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { ALERT_RULES_MAX, alertSilenceRequestSchema } from '../../../core/protocol/alerts/alert-rules.ts';
import { ACK_FOR_MS, contactsOf, silenceTarget } from '../../../core/protocol/alerts/alert-selection.ts';
import { type Section, section } from '../../collections/index.ts';
import { type Needs, TypedLimits } from '../../wiring/index.ts';
import { decryptDestinations } from '../notifications/index.ts';
import { ALERT_RULES, HEARTBEAT } from './collection.ts';
import { hysteresisOf, isAboutDevices, type RuleRecord, selectedRefs, selectorOf, settingsOf } from './core/index.ts';
import { conditionOf } from './core/rule.ts';
import type { AlertService } from './service.ts';

const recurring = alertSilenceRequestSchema.omit({ forMs: true, untilMs: true }).required({ between: true });
const schema = ALERTS.add.body.omit({ replace: true, storedUnits: true, silences: true }).extend({
  ackForMs: ALERTS.add.body.shape.ackForMs.default(ACK_FOR_MS),
  recurringSilences: recurring.array().max(100).default([]),
});
type Declared = z.output<typeof schema>;
type Settings = ReturnType<typeof settingsOf>;

/** A rule without the settings that follow from its condition. */
function declaredOf(rule: Omit<Declared, 'hysteresis'> & Settings): Declared {
  const { when, until, selector, contacts, escalations } = rule;
  const usual = settingsOf({ when, until }, { ...rule, hasDefaultHysteresis: true });
  const list = <T>(all: readonly T[] = []): T[] | undefined => (all.length > 0 ? [...all] : undefined);
  const isDefault = usual.hysteresis === rule.hysteresis && (until !== undefined || !usual.hasDefaultHysteresis);
  return {
    ...rule,
    device: undefined,
    devices: `${selector.devices}${usual.selector.devices}` === '**' ? undefined : list(selector.devices),
    exclude: list(selector.exclude),
    locations: list(selector.locations),
    where: list(selector.where),
    forMs: rule.forMs === 0 && usual.forMs === 0 ? undefined : rule.forMs,
    hysteresis: isDefault ? undefined : hysteresisOf(rule),
    label: rule.label || undefined,
    notifiesScopes: rule.notifiesScopes || undefined,
    contacts: list(contacts),
    escalations: list(escalations),
    recurringSilences: rule.recurringSilences
      .map(({ between, days, device, location, where, reason }) => {
        const target = silenceTarget(device, location, where) as Pick<typeof rule, 'device' | 'where'>;
        return { between, days, ...target, reason };
      })
      .sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1)),
  };
}

export const alertSections = (alerts: AlertService, site: Needs<'devices' | 'settings'>): Section[] => [
  section({
    key: 'rules',
    follows: ['contacts', 'settings', 'metrics', 'profiles', 'labels'],
    schema,
    max: ALERT_RULES_MAX,
    idOf: ({ name }) => name,
    read: async () =>
      Array.from((await alerts.collections.of(ALERT_RULES).read()).records.values(), (rule) =>
        declaredOf({
          ...(rule as Declared & Settings & RuleRecord),
          destinations: rule.destinations[0] ? decryptDestinations(rule.secret, site.config) : [],
          recurringSilences: (rule.recurringSilences ?? []) as Declared['recurringSilences'],
        }),
      ),
    async check(typed, plan, known) {
      const devices = [typed.device ?? [], typed.devices ?? []].flat();
      const limits = await TypedLimits.of(site, { ...typed, devices, plan });
      const rule = alerts.completed({ ...limits.rule(typed, known as Settings | undefined), replace: true });
      return declaredOf({ ...typed, ...settingsOf(rule) });
    },
    // Either the rule or a device's label may have changed.
    async checkAll(all, plan) {
      for (const rule of all.filter(({ when, until }) => `${when}${until}`.includes('@'))) {
        const limits = await TypedLimits.of(site, { ...selectorOf(rule), plan });
        limits.checkRule({ until: null, ...rule }, alerts.engine.mirror.rules.get(rule.name));
      }
    },
    refs(rule) {
      const [condition, selector] = [conditionOf(rule), selectorOf(rule)];
      const contacts = contactsOf(rule).map((contact) => ({ contact }));
      return [...(isAboutDevices(condition) ? selectedRefs(selector, condition) : []), ...contacts];
    },
    write: (rule, call) => call(ALERTS.add, { body: { ...rule, replace: true, storedUnits: true } }),
    remove: ({ name }, call) => call(ALERTS.remove, { params: { name } }),
    isSecret: (path) => /^destinations\.\d+\.(url|smtp)$/.test(path),
  }),
  section({
    key: 'heartbeat',
    schema: ALERTS.setHeartbeat.body,
    async read() {
      const known = await alerts.collections.of(HEARTBEAT).get();
      const [to] = known ? decryptDestinations(known.secret, site.config) : [];
      return known && to?.channel === 'webhook' ? [{ ...known, url: to.url }] : [];
    },
    write: (body, call) => call(ALERTS.setHeartbeat, { body }),
    remove: (_, call) => call(ALERTS.removeHeartbeat),
    isSecret: (path) => path === 'url',
  }),
];
