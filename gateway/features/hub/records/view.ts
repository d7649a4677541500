import { type Limit, minuteAt } from '../../../../core/report/index.ts';
import { minus, type Span, union } from '../../../../core/time/index.ts';
import type { Records, SiteView } from '../../../history/index.ts';
import { type AlertService, deviceLog, metricAlerts, movedEvents } from '../../alerts/index.ts';
import { changesOf, namingOf } from '../../reports/index.ts';
import { branchesOf, pricesOver, within } from './branches.ts';
import type { Head, RecordStore } from './store.ts';

type Mirror = AlertService['engine']['mirror'];

/** Each is checked against every reading of the month. */
const LIMITS_MAX = 100;

/** A connected site's records, computed by the code that the site itself runs. */
export function recordsOf(store: RecordStore, view: SiteView): Records & Required<Pick<SiteView, 'prices'>> {
  /** As much of the site's mirror as that code reads. */
  const mirrorOf = (head: Head, events: object[] = []): Mirror => {
    const sorted = store.list(head, 'items', 'rule').sort((a, b) => a.rank - b.rank);
    const rules = new Map(
      sorted.map((rule) => [rule.name, { ...rule, condition: { kind: 'threshold', checks: rule.checks } }]),
    );
    return { rules, events: new Map(events.entries()), alertsOf: () => [] } as unknown as Mirror;
  };

  function shortfall(): string | undefined {
    const [head, what] = [store.heads().at(-1), 'alert events, limits, notes and prices'];
    if (!head) return `${store.site} has not sent its ${what}. A site on Lattice 0.4.0 sends none.`;
    if (!head.whole || !head.isWhole) return `${store.site} has yet to send some of its ${what}.`;
    if (view.clock.wallMs() - head.whole.lastMs > 1.25 * (store.list(head, 'items', 'about')[0]?.checkMs ?? 0))
      return `The ${what} of ${store.site} are as of ${minuteAt(head.whole.lastMs, view.timeZone)}.`;
    return head.hasInvalid ? `The hub could not read some of the ${what} of ${store.site}.` : undefined;
  }

  return {
    async prices() {
      view.warnings?.push(...[shortfall() ?? []].flat());
      return pricesOver(store);
    },

    async limits({ device, metric, fromMs, toMs }) {
      const [limits, month] = [new Map<string, Limit & { during: Span[] }>(), [[fromMs, toMs]] as Span[]];
      for (const branch of branchesOf(store)) {
        const spans = within(month, branch.during);
        const later = branch.edits.filter(({ atMs }) => atMs > (branch.whole?.lastMs ?? 0));
        const name = [...later.map(({ from }) => from), device].find((each) => branch.nameOf(each) === device);
        if (spans.length === 0 || name === undefined) continue;
        const location = store.list(branch, 'items', 'place').find((place) => place.device === name)?.location;
        const then = view.asOf?.(spans[0]?.[0] ?? fromMs, device) ?? view;
        const directory = { entryOf: () => then.device(device), locationOf: () => location };
        const { thresholds } = metricAlerts({ mirror: mirrorOf(branch), directory }, { device: name, metric }, [], 0);
        for (const { operator, value, rule, label = rule } of thresholds)
          limits.set(operator + value, {
            operator,
            value,
            rule: label,
            during: union(limits.get(operator + value)?.during ?? [], spans),
          });
      }
      if (limits.size > LIMITS_MAX) view.warnings?.push(`Only the first ${LIMITS_MAX} limits were checked.`);
      return [...limits.values()]
        .slice(0, LIMITS_MAX)
        .map(({ during, ...limit }) => (minus(month, during).length > 0 ? { ...limit, during } : limit));
    },

    async notes({ device, fromMs = -Infinity, toMs = Infinity }) {
      const all = branchesOf(store).flatMap((branch) =>
        store
          .list(branch, 'items', 'note')
          // A restored site has the notes from before its backup, and may remove them.
          .filter(({ createdAtMs: ms }) => branch.isLast || branch.during.some(([from, to]) => from <= ms && ms < to))
          .filter((note) => branch.nameOf(note.device) === device && note.atMs >= fromMs && note.atMs < toMs),
      );
      return [...new Map(all.map((note) => [note.id, { ...note, device }])).values()].sort(
        (a, b) => a.atMs - b.atMs || (a.id < b.id ? -1 : 1),
      );
    },

    async history(subject) {
      const branches = branchesOf(store);
      const parts = await Promise.all(
        branches.map(async (branch) => {
          const acts = store.list(branch, 'kept', 'act').sort((a, b) => a.sequence - b.sequence);
          const naming = {
            site: store.list(branch, 'items', 'about')[0]?.site ?? '',
            ...namingOf(subject.device, branch.names, branch.edits),
          };
          const sent = store.list(branch, 'kept', 'event').sort((a, b) => a.sequence - b.sequence);
          const mirror = mirrorOf(
            branch,
            sent.map((event) => ({ ...event, notification: { ...event.notification, summary: '' } })),
          );
          const changes = await changesOf(
            acts.map((act) => JSON.stringify(act)),
            { ...subject, ...naming },
          );
          return { ...changes, events: deviceLog(mirror, movedEvents(mirror, branch.names), subject) };
        }),
      );
      const gaps = minus(
        [[0, branches.at(-1)?.whole?.lastMs ?? 0]],
        branches.flatMap(({ covered }) => covered),
      );
      const all = (list: 'events' | 'acks' | 'entries') => parts.flatMap((part) => part[list]);
      const caveat = subject.device.includes('..')
        ? 'Unknown for a device that has another name at its site.'
        : shortfall();
      return {
        events: all('events'),
        acks: all('acks'),
        entries: all('entries'),
        sinceMs: branches[0]?.cursor[2] ?? 0,
        gaps,
        caveat,
      };
    },
  };
}
