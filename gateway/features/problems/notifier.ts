import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { fullText } from '../../../core/operations/settings.text.ts';
import { type Problem, verdictOf } from '../../../core/protocol/verdict.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { Operation } from '../../cluster/coordination/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { type AlertService, deviceLabel, noDataFindings } from '../alerts/index.ts';
import {
  type Notifications,
  PROBLEMS_PREFIX,
  problemEvent,
  SITE_PROBLEM,
  TOLD_CONTACT_KEY,
} from '../notifications/index.ts';
import { ruleCoverage } from './rules.ts';
import { sightingsOf } from './sightings.ts';
import type { Survey, Surveyed } from './survey.ts';
import { codeIn, type News, type Sighting, type Told, Tracker, toldSchema } from './tracker.ts';

const TOLD_PREFIX = `${PROBLEMS_PREFIX}told/`;
/** Maps a problem's code to the codes of its usual causes. The problem is not reported while such a cause is. */
const CAUSES: Record<string, RegExp> = {
  SINGLE_COPY: /^NODE_DOWN$/,
  STORE_DOWN: /^DISK_(?:FULL|FAILED)$/,
  JOB_FAILING: /^(?:NODE_DOWN|STORE_DOWN|DISK_FULL|DISK_FAILED)$/,
};
const FULL_IN_DAYS = { warn: 28, clear: 56 };
/** A message of this length is within the limit of every notification service. */
const LENGTH_MAX = 1_000;
const RETURNED = 'This has happened again, so you will hear of its end once it stays away.';

/** Sends the site's problems to its contact. It keeps its state beside the outbox's records, which work without a quorum or a disk. */
export class Notifier {
  readonly #site: Needs<'devices'>;
  readonly #alerts: AlertService;
  readonly #notifications: Notifications;
  readonly #survey: Survey;
  #tracker = new Tracker();

  constructor(site: Needs<'devices'>, alerts: AlertService, notifications: Notifications, survey: Survey) {
    [this.#site, this.#alerts, this.#notifications, this.#survey] = [site, alerts, notifications, survey];
  }

  get contact(): string | undefined {
    return this.#notifications.contacts.siteContact;
  }

  get toldContact(): string | undefined {
    return this.#notifications.contacts.toldContact;
  }

  /** Queues notifications of new and solved problems. Rejects if they cannot be committed; the next check tries again. */
  async check(): Promise<void> {
    const [{ host }, { config, clock }, { contact }] = [this.#notifications, this.#site, this];
    if (!host.isActing() || host.mirror.revision === 0) {
      this.#tracker = new Tracker();
      return;
    }
    if (contact !== this.toldContact) {
      await this.#notifications.notify(
        [],
        [
          { op: 'delete', range: { prefix: TOLD_PREFIX } },
          write(TOLD_CONTACT_KEY, contact && { name: contact, atMs: clock.wallMs() }),
        ],
      );
      if (contact !== undefined) await this.#alerts.introduce(contact);
    }
    if (contact === undefined) return;
    const surveyed = await this.#survey.run(host.peers().map(({ gateway }) => gateway));
    const [told, nowMs] = [this.#told(), Math.floor(clock.wallMs())];
    const seen = this.#sightings(surveyed, told, contact);
    const { begun, ended, writes } = this.#tracker.step({ seen, told, unheard: surveyed.unheard, nowMs });
    // While the contact is unreachable, no further message is queued, so that outdated messages cannot pile up.
    const isBehind = [...host.mirror.queue.values()].some(
      ({ notification, targets }) => notification.when === SITE_PROBLEM && targets.includes(`contact/${contact}`),
    );
    if (writes.size === 0 || !host.isActing() || (isBehind && begun.length + ended.length > 0)) return;
    const events = [ended, begun].flatMap((problems) => {
      if (problems.length === 0) return [];
      const state = problems === begun ? 'firing' : 'resolved';
      const sinceMs = Math.min(...problems.map((each) => each.sinceMs));
      const severity = problems.every(({ id }) => codeIn(id) === 'DISK_FILLING') ? 'warning' : 'critical';
      const facts = {
        site: config.site,
        state,
        severity,
        sinceMs,
        atMs: nowMs,
        summary: summaryOf(problems, state),
      } as const;
      return problemEvent(contact, facts, [...writes.keys()]);
    });
    await this.#notifications.notify(
      events,
      Array.from(writes, ([id, record]) => write(TOLD_PREFIX + id, record)),
    );
  }

  #told(): Map<string, Told> {
    const told = new Map<string, Told>();
    for (const [key, { value }] of this.#notifications.host.mirror.records) {
      const record = key.startsWith(TOLD_PREFIX) && tryParseJson(value, toldSchema);
      if (record) told.set(key.slice(TOLD_PREFIX.length), record);
    }
    return told;
  }

  #sightings({ facts, nodes }: Surveyed, told: Map<string, Told>, contact: string): Sighting[] {
    const [{ config, clock, devices }, { naming: directory, state: mirror }] = [this.#site, this.#alerts];
    const nodeOf = (part: string): string => config.machines?.[part] ?? part;
    const labelOf = (device: string): string => deviceLabel(device, directory);
    const filling = nodes.flatMap(({ status: { id: part }, fullInDays: days }): Problem[] => {
      const isTold = [...told].some(
        ([id, each]) =>
          codeIn(id) === 'DISK_FILLING' && nodeOf(each.part ?? '') === nodeOf(part) && each.state === 'open',
      );
      if (days === undefined || (isTold ? days > FULL_IN_DAYS.clear : days === 0 || days > FULL_IN_DAYS.warn))
        return [];
      return [{ ...findingOf('DISK_FILLING', { part }, { forecast: fullText(days) }), part }];
    });
    const found = [...verdictOf(facts), ...filling];
    // Other gateways see a failed backup only as overdue, without its cause.
    const hasFailed = found.some(({ values }) => values?.['aspect'] === 'backup-failed');
    const problems = found.filter(({ values }) => !hasFailed || values?.['aspect'] !== 'backup-overdue');
    const silenced: Problem[] = noDataFindings(mirror, directory, clock.wallMs(), true);
    if (problems.length + silenced.length === 0) return [];
    void devices.labels.load();
    const cover = ruleCoverage(mirror, this.#notifications, contact, { nodeOf, nowMs: clock.wallMs() });
    const isEffect = ({ code }: Problem): boolean =>
      code in CAUSES && problems.some((each) => CAUSES[code]?.test(each.code));
    // A silenced "no data" alert is `pending`, so that it is announced neither as new nor as solved. It comes first, so that an
    // alert of its group that is not silenced takes its place.
    return sightingsOf([...silenced, ...problems], { nodeOf, labelOf }, (problem) =>
      silenced.includes(problem) || isEffect(problem) ? 'pending' : cover(problem),
    );
  }
}

function write(key: string, value: unknown): Operation {
  return value ? { op: 'put', key, value: JSON.stringify(value) } : { op: 'delete', range: { key } };
}

function summaryOf(problems: News['begun'], state: 'firing' | 'resolved'): string {
  const lineOf = ({ text, headline, returns }: Told): string =>
    state === 'resolved' ? `Resolved: ${headline}` : returns > 0 ? `${text} ${RETURNED}` : text;
  // Lists one problem of each code first, in case the message is truncated.
  const kinds = [...Map.groupBy(problems, ({ id }) => codeIn(id)).values()];
  const lines = [...new Set([...kinds.flatMap((kind) => kind.slice(0, 1)), ...problems].map(lineOf))];
  const shown = lines.filter((_, at) => lines.slice(0, at + 1).join().length <= LENGTH_MAX);
  return [...shown, ...(shown.length < lines.length ? ['And more: see System in the console.'] : [])].join('\n');
}
