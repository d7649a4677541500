import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import {
  decryptDestinations,
  eventId,
  type NewEvent,
  NOTICE,
  type Notifications,
  type Target,
  targetsOf,
} from '../../notifications/index.ts';
import { isSilenced, type Notification, type Rule } from '../core/index.ts';
import type { Mirror } from '../state/mirror.ts';

/* Notifications about the whole site, which have no rule of their own and use the destinations of other rules. */

/**
 * How long a gateway runs automations that it could not check against the KV store before it sends a notice about that. The delay gives the
 * other nodes time to start after a power cut.
 */
const UNCONFIRMED_MS = 20_000;

type Named = Pick<Rule, 'id' | 'name' | 'when'>;
export type Recipients = { keys: SiteKeyRing; notifications: Pick<Notifications, 'contacts'> };

/** Events that reach each distinct destination of the rules once, preferably through a `node down` rule. */
export function toEachDestination(
  rules: Rule[],
  { keys, notifications }: Recipients,
  notificationOf: (rule: Named) => Notification,
  escalatedMs?: number,
): NewEvent[] {
  const reached = new Set<string>();
  const isNodeDown = ({ condition }: Rule): number => Number(condition.kind === 'node down');
  return rules
    .toSorted((a, b) => isNodeDown(b) - isNodeDown(a))
    .flatMap((rule) => {
      const targets: Target[] = isNodeDown(rule) ? ['mqtt'] : [];
      for (const [at, destination] of destinationsOf(rule, keys).entries()) {
        if (reached.size < reached.add(JSON.stringify(destination)).size) targets.push(`to/${at}`);
      }
      for (const target of notifications.contacts
        .named(targetsOf(rule, escalatedMs))
        .slice(1 + rule.destinations.length))
        if (reached.size < reached.add(target).size) targets.push(target);
      // Marks it as a reminder, which the history omits.
      return targets.length === 0
        ? []
        : { notification: notificationOf(rule), isSilenced: false, isReminder: true, targets };
    });
}

function destinationsOf({ secret, destinations }: Rule, keys: SiteKeyRing): unknown[] {
  try {
    return decryptDestinations(secret, keys);
  } catch {
    // Falls back to the destinations' labels. The delivery attempt will report that they cannot be decrypted.
    return destinations;
  }
}

interface NoticeOptions extends Recipients {
  site: string;
  gateway: string;
  clock: Clock;
  mirror: Pick<Mirror, 'rules'>;
}

/** Reports that this gateway runs automations that it could not check against the KV store, unless an `automation fault` rule does. */
export class UnconfirmedNotice {
  readonly #options: NoticeOptions;
  #open: { dueMs: number; sinceMs: number; rules?: Rule[] } | undefined;

  constructor(options: NoticeOptions) {
    this.#options = options;
  }

  /**
   * Returns the notices that are due; call it regularly. Pass `reason`, the notice's text, only while this gateway runs automations that it
   * could not check against the KV store.
   */
  step(reason: string | undefined, isAlone: boolean): NewEvent[] {
    const { clock, mirror, gateway, notifications } = this.#options;
    if (reason === undefined) {
      // Holds the `resolved` notice until this gateway has rejoined the KV store. Rejoining merges the local delivery queue into the shared
      // one, so a notice that is in flight at that moment would be sent again.
      if (isAlone && this.#open?.rules !== undefined) return [];
      const events = this.#events('resolved', `${gateway} has confirmed its automations`);
      this.#open = undefined;
      return events;
    }
    this.#open ??= { dueMs: clock.monotonicMs() + UNCONFIRMED_MS, sinceMs: Math.floor(clock.wallMs()) };
    if (this.#open.rules !== undefined || clock.monotonicMs() < this.#open.dueMs) return [];
    const rules = [...mirror.rules.values()];
    const reaching = rules.filter((rule) => notifications.contacts.named(targetsOf(rule)).length > 1);
    if ((reaching.length > 0 ? reaching : rules).some(({ condition }) => condition.kind === 'automation fault'))
      return [];
    // This notice has no recipients of its own, so it goes to those of the rules that are not silenced. If those rules have none, it uses
    // the silenced rules too, since their silences were not meant to suppress this notice.
    const isAudible = ({ silences }: Rule): boolean => !isSilenced({ silences }, 'site', clock.wallMs());
    this.#open.rules = reaching.some(isAudible) ? rules.filter(isAudible) : rules;
    return this.#events('firing', reason);
  }

  #events(state: 'firing' | 'resolved', summary: string): NewEvent[] {
    if (this.#open?.rules === undefined) return [];
    const { site, gateway, clock } = this.#options;
    const { rules, sinceMs } = this.#open;
    const facts = { site, state, summary, sinceMs, ...NOTICE, when: 'automation fault' };
    const notificationOf = ({ id, name }: Omit<Named, 'when'>): Notification => ({
      ...facts,
      id: eventId(id, [gateway, state, sinceMs]),
      rule: name,
      atMs: Math.floor(clock.wallMs()),
    });
    const events = toEachDestination(rules, this.#options, notificationOf);
    const targets: Target[] = events.some((event) => event.targets.includes('mqtt')) ? [] : ['mqtt'];
    const notification = notificationOf({ id: 'unconfirmed', name: 'site' });
    return [{ notification, isSilenced: false, isReminder: false, targets }, ...events];
  }
}
