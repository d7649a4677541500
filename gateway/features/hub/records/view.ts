import { minus } from '../../../../core/base/time/index.ts';
import { minuteAt } from '../../../../core/history/report/index.ts';
import { receivedSilence } from '../../../../core/hub/records.ts';
import type { Records, SiteView } from '../../../history/index.ts';
import { deviceLog, eventsOf } from '../../alerts/index.ts';
import { changesOf, namingOf, rulesOf } from '../../reports/index.ts';
import { branchesOf, pricesOver, within } from './branches.ts';
import type { Head, RecordStore } from './store.ts';

/** Serves the hub's copy of a connected site's alert history, notes and prices through the interface that a site uses for its own. */
export function recordsOf(store: RecordStore, view: SiteView): Records & Required<Pick<SiteView, 'prices'>> {
  /** Lists items by start time. */
  const listOf = <K extends 'rule' | 'place' | 'silence'>(head: Head, kind: K) =>
    store.list(head, 'items', kind).sort((a, b) => a.fromMs - b.fromMs);

  const pasts: Records['pasts'] = (query) =>
    branchesOf(store).flatMap((branch) => {
      const [rules, places] = [listOf(branch, 'rule'), listOf(branch, 'place')];
      const silences = listOf(branch, 'silence').map(receivedSilence);
      // The target names of the renames and merges that the hub's operator has undone. The undo also put the old device names back in the
      // rules and places, so `later` must not translate these names again.
      const undone = new Set(
        store.list(branch, 'items', 'move').flatMap(({ from, to }) => (store.hasMoved(from, to) ? [] : to)),
      );
      for (const { device } of places) undone.delete(device);
      const later = branch.edits.filter(({ atMs, from }) => atMs > (branch.whole?.lastMs ?? 0) && !undone.has(from));
      const device = [...later.map(({ from }) => from), query.device].find(
        (each) => branch.nameOf(each) === query.device,
      );
      const spans = within([[query.fromMs, query.toMs]], branch.during);
      if (spans.length === 0 || device === undefined) return [];

      const unknown = (!device.includes('..') && store.list(branch, 'items', 'about')[0]?.unknown) || spans;
      return spans.map(([fromMs, toMs]) => ({ rules, places, silences, unknown, device, fromMs, toMs }));
    });

  function shortfall(): string | undefined {
    const [head, what] = [store.heads().at(-1), 'alert events, limits, notes and prices'];
    if (!head) return `${store.site} has not sent its ${what}.`;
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

    pasts,

    async notes({ device, fromMs = -Infinity, toMs = Infinity }) {
      const all = branchesOf(store).flatMap((branch) =>
        store
          .list(branch, 'items', 'note')
          // A branch other than the last is the site's state before a backup was restored. Take only the notes created in its own periods:
          // older ones were in the backup, and a user may have deleted them since the restore.
          .filter(({ createdAtMs: ms }) => branch.isLast || branch.during.some(([from, to]) => from <= ms && ms < to))
          .filter((note) => branch.nameOf(note.device) === device && note.atMs >= fromMs && note.atMs < toMs),
      );
      return [...new Map(all.map((note) => [note.id, { ...note, device }])).values()].sort(
        (a, b) => a.atMs - b.atMs || (a.id < b.id ? -1 : 1),
      );
    },

    history(subject) {
      const [branches, { covered }] = [branchesOf(store), rulesOf(pasts(subject), subject)];
      const parts = branches.map((branch) => {
        const acts = store.list(branch, 'kept', 'act').sort((a, b) => a.sequence - b.sequence);
        const naming = {
          site: store.list(branch, 'items', 'about')[0]?.site ?? '',
          ...namingOf(subject.device, branch.names, branch.edits),
        };
        const sent = covered(eventsOf(store.list(branch, 'kept', 'event'), branch.names, subject));
        const changes = changesOf(acts, { ...subject, ...naming });
        return { ...changes, events: deviceLog(listOf(branch, 'rule'), sent) };
      });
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
        units: parts.flatMap(({ units }) => units),
        lost: [[0, branches[0]?.cursor[2] ?? 0]],
        gaps,
        caveat,
      };
    },
  };
}
