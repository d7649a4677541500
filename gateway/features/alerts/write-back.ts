import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { DAY_MS } from '../../../core/base/time/index.ts';
import { type AlertRule, alertRuleSchema } from '../../../core/protocol/alerts/alert-rules.ts';
import { isAmong, silenceTarget } from '../../../core/protocol/alerts/alert-selection.ts';
import { heartbeatSchema } from '../../../core/protocol/alerts/heartbeat.ts';
import type { AlertSilenceRequest } from '../../../core/protocol/index.ts';
import { placeOf, refuseMasked, writeBack } from '../../api/write-back.ts';
import { revisionOf } from '../../collections/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { decryptDestinations } from '../notifications/index.ts';
import { ALERT_RULES, HEARTBEAT } from './collection.ts';
import { ruleOf, settingsOf } from './core/index.ts';
import { refuse } from './core/threshold.ts';
import type { AlertService } from './service.ts';
import { ruleView } from './views/views.ts';

/* Converts rules, silences and the heartbeat from the form in which they are read to the form in which they are written. */

const { silences, recurringSilences } = alertRuleSchema.shape;
const silenceView = silences.element.extend(recurringSilences.unwrap().element.shape).partial();
type Silence = z.output<typeof silenceView>;
const LISTS = ['silences', 'recurringSilences'] as const;

function requestOf({ by, sinceMs, device = '*', ...silence }: Silence): AlertSilenceRequest {
  return JSON.parse(JSON.stringify({ ...silence, device }));
}

/** Adds `forMs` to a silence that gives its end. Throws ALERT_RULE_INVALID. */
export function timed(silence: AlertSilenceRequest, nowMs: number): AlertSilenceRequest {
  if (silence.untilMs === undefined) return silence;
  if (silence.forMs !== undefined) refuse('Give either forMs or untilMs.');
  const forMs = Math.ceil(silence.untilMs - nowMs);
  return forMs > 0 && forMs <= 366 * DAY_MS ? { ...silence, forMs } : refuse('untilMs: must be within the next year.');
}

/** Makes a rule's silences those that are listed. Each is a change of its own, since monthly records replay silences from the audit log. */
export async function withSilences(
  alerts: AlertService,
  saved: AlertRule,
  lists: { [Key in (typeof LISTS)[number]]?: AlertSilenceRequest[] | undefined },
  by: string,
): Promise<AlertRule> {
  let rule = saved;
  const isIn = (all: AlertSilenceRequest[], { forMs, ...one }: AlertSilenceRequest): boolean =>
    all.some(({ forMs, ...each }) => isDeepStrictEqual(each, one));
  try {
    for (const key of LISTS) {
      const known = (): AlertSilenceRequest[] => (rule[key] ?? []).map(requestOf);
      for (const each of known()) {
        const { untilMs, days, reason, ...which } = each;
        if (!isIn(lists[key] ?? [each], each)) rule = await alerts.unsilence(rule.name, by, which);
      }
      for (const each of lists[key] ?? []) if (!isIn(known(), each)) rule = await alerts.silence(rule.name, each, by);
    }
    return rule;
  } catch (cause) {
    if (!(cause instanceof LatticeError)) throw cause;
    throw new LatticeError(cause.code, `The rule was saved, but not all its silences. ${messageOf(cause)}`, { cause });
  }
}

export function alertWriteBacks(alerts: AlertService, { config, clock }: Needs) {
  const recordOf = (name = '') => alerts.collections.of(ALERT_RULES).get(name);
  const rule = writeBack({
    view: alertRuleSchema.extend({ destinations: z.array(z.looseObject({})) }),
    async stored({ name }) {
      const record = await recordOf(name);
      return record && ruleView(ruleOf(record), [], clock.wallMs());
    },
    async bodyOf(body, record, stored) {
      const { name, when = '', until, device = '', devices, hysteresis, hasDefaultHysteresis } = record;
      // `device` sums up the lists, so a change to only one of them is ambiguous.
      if (devices && device && !device.includes(',') && !devices.includes(device))
        refuse('device and devices differ. Remove one of them.');
      const secret = (await recordOf(name))?.secret ?? '';
      const destinations = record.destinations?.map((each, place, all) => {
        if (!('label' in each)) return each;
        const at = placeOf(all, place, stored?.destinations);
        return at !== undefined
          ? decryptDestinations(secret, config)[at]
          : refuseMasked('destinations', `Give ${each['label']} in full, or use a contact.`);
      });
      const isDefault = hasDefaultHysteresis && hysteresis === settingsOf({ when, until }).hysteresis;
      return {
        ...body,
        ...(devices && { device: undefined }),
        ...(isDefault && { hysteresis: undefined }),
        // A rule is listed in the stored units. Only a change to this site's copy of it can have been typed.
        ...(!stored && { storedUnits: true }),
        destinations,
        silences: record.silences?.filter(({ untilMs }) => untilMs > clock.wallMs()).map(requestOf),
        recurringSilences: (record.recurringSilences ?? (record.silences && []))?.map(requestOf),
      };
    },
  });
  const silence = writeBack({
    view: silenceView,
    async stored({ device, location, where, between }, { params, sees }) {
      const { silences = [], recurringSilences = [] } = (!sees && (await recordOf(Object(params).name))) || {};
      const all = between === undefined ? silences : recurringSilences.filter((each) => each.between === between);
      return all.find((each) => isAmong([each], silenceTarget(device, location, where)));
    },
    bodyOf: (body) => requestOf(body),
  });
  const heartbeat = writeBack({
    view: heartbeatSchema,
    under: 'heartbeat',
    async bodyOf(body, { host }) {
      if ('url' in body) return body;
      const known = await alerts.collections.of(HEARTBEAT).get();
      const [destination] = known && known.host === host ? decryptDestinations(known.secret, config) : [];
      return { ...body, url: destination?.channel === 'webhook' ? destination.url : refuseMasked('url') };
    },
    async stored() {
      const known = await alerts.collections.of(HEARTBEAT).get();
      return (
        known && { host: known.host, intervalMs: known.intervalMs, idleMs: known.idleMs, revision: revisionOf(known) }
      );
    },
  });
  return { rule, silence, heartbeat };
}
