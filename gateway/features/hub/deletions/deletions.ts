import { LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { HOUR_MS, repeat, type Timer } from '../../../../core/base/time/index.ts';
import { outputOf } from '../../../../core/clients/store-client/index.ts';
import { SECTION } from '../../../../core/hub/sections.ts';
import { type HubDeletion, hubDeletionSchema } from '../../../../core/operations/hub.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import type { Finding, Needs } from '../../../wiring/index.ts';
import type { EditsReceiver } from '../history/receiver.ts';
import type { ReadingsReceiver } from '../readings/receiver.ts';
import type { Receiver, ReceiverContext, ReceiverFactory } from '../receiver.ts';
import type { RecordsReceiver } from '../records/receiver.ts';
import { RecordStore } from '../records/store.ts';
import type { StateReceiver } from '../state.ts';
import { Keeper } from './keeper.ts';
import { concerns, type Deletion, KEEP_MS, Records } from './records.ts';
import { revert } from './undo.ts';
import { Vault } from './vault.ts';

export const deletionsReceiver: ReceiverFactory = (site, context) =>
  outputOf(site.config.store).language ? new Deletions(site, context) : [];

type Given = Needs<'admin' | 'meshTime' | 'state' | 'store'>;

/**
 * When a connected site deletes or changes its data, the hub keeps a copy of the old values for a while. This class lists and undoes such
 * deletions, and expires the copies. See docs/design/hub.md.
 */
export class Deletions implements Receiver {
  /** Matches no kind of section in a site's request, so `receive` is never called. This class needs only the other hooks of a Receiver. */
  readonly kind = -1;
  readonly receive = async () => new Uint8Array();
  readonly #site: Given;
  readonly #context: ReceiverContext;
  readonly #records: Records;
  readonly #vault: Vault;
  readonly #keeper: Keeper;
  readonly #writer: ReadingsReceiver['writer'];
  readonly #state: StateReceiver;
  readonly #timer: Timer;
  readonly #stopping = new AbortController();

  constructor(site: Given, context: ReceiverContext) {
    const { signal } = this.#stopping;
    [this.#site, this.#context, this.#records, this.#vault] = [
      site,
      context,
      new Records(site),
      new Vault(site, signal),
    ];
    this.#keeper = new Keeper(site, this.#records, this.#vault, signal);
    this.#writer = (context.receiver(SECTION.live) as ReadingsReceiver).writer;
    if (outputOf(site.config.store).deletes || this.#vault.archive.victoria)
      this.#writer.guardOf = this.#keeper.guardOf;
    (context.receiver(SECTION.records) as RecordsReceiver).openDeletion = this.#keeper.openForRecords;
    this.#state = context.receiver(SECTION.state) as StateReceiver;
    this.#state.openDeletion = this.#keeper.openForRecords;
    const warn = (error: unknown) => site.log.warn({ reason: messageOf(error) }, "cannot expire sites' deletions");
    this.#timer = repeat(site.clock, HOUR_MS, () => this.sweep().catch(warn));
  }

  /** Newest first. */
  list(site?: string, sinceMs = 0): Deletion[] {
    return (site === undefined ? this.#context.members.list().map(({ name }) => name) : [site])
      .flatMap((name) => this.#records.of(name))
      .filter(({ isExpired, expiresMs }) => !isExpired && expiresMs - KEEP_MS >= sinceMs)
      .sort((a, b) => b.atMs - a.atMs);
  }

  /** Rejects with USAGE if a later deletion must be undone first. */
  async undo(deletion: Deletion): Promise<HubDeletion & { restored: number }> {
    const [records, vault, { site, to, atMs, id }] = [this.#records, this.#vault, deletion];
    const from = { site, id: '', node: this.#site.config.id, quota: {} };
    const [store, isRecords] = [new RecordStore(this.#site.state.shared, site), deletion.kind === 'records'];
    let restored = 0;
    await (this.#context.receiver(SECTION.edits) as EditsReceiver).rewrite(from, async (inEach, signal) => {
      const later = records.of(site).filter((one) => one.atMs > atMs && one.state !== 'undone');
      const overlaps = (one: Deletion) =>
        one.spans.some(([start, end]) => deletion.spans.some((span) => span[0] < end && span[1] > start));
      const next = later.findLast((one) =>
        isRecords ? one.kind === 'records' : to && concerns(one, to) && overlaps(one),
      );
      if (next)
        throw new LatticeError('USAGE', `Undo ${next.id} first: it changed ${to ?? 'the records'} after ${id}.`);
      records.update(deletion, { state: 'undoing' });
      await records.saved();
      // Undoing a rename or merge also returns the alert events in monthly records to the old name.
      if (to) store.forgetMoved(deletion.devices[0] as string, to);
      if (isRecords) {
        store.undo(id);
        this.#state.changes.undo(site, id);
      } else
        restored = await revert(deletion, {
          vault,
          signal,
          renames: to ? [] : later.filter(({ kind, isKept }) => kind === 'rename' && isKept),
          floorMs: await vault.archive.floorMs(this.#site.clock.wallMs()),
          remove: (points) => inEach((editor) => editor.remove(site, points, signal)),
          write: (points) => this.#writer.restore(from, points),
        });
      records.update(deletion, { state: 'undone' });
      await records.saved();
    });
    return { ...hubDeletionSchema.parse(deletion), restored };
  }

  /**
   * Discards the data that was kept for undoing deletions, once it has expired. The record of an undone deletion stays, since the hub uses
   * it to stop the site from deleting the restored readings again.
   */
  async sweep(): Promise<void> {
    const { meshTime, clock, state } = this.#site;
    for (const deletion of this.list()) {
      if (deletion.isKept) await this.#keeper.audit(deletion, true);
      if (meshTime.trust.doubt() || deletion.expiresMs > clock.wallMs() || deletion.state === 'undoing') continue;
      if (deletion.kind === 'records') {
        new RecordStore(state.shared, deletion.site).drop(deletion.id);
        this.#state.changes.drop(deletion.site, deletion.id);
      } else await this.#vault.drop(deletion);
      if (deletion.state === 'kept') this.#records.remove(deletion);
      else this.#records.update(deletion, { isExpired: true, bytes: 0 });
    }
  }

  findings(): Finding[] {
    // Finds the sites whose deletion is blocked because the hub failed to save a copy for undoing it. Ignores failures over 15 minutes old:
    // a site that has stopped retrying was revoked, or uses another hub node.
    const waiting = [...this.#keeper.faults.values()].filter(
      ({ atMs }) => atMs > this.#site.clock.monotonicMs() - HOUR_MS / 4,
    );
    const unfinished = this.list()
      .filter(({ state }) => state === 'undoing')
      .map(({ id }) => ({
        ...findingOf('HUB_DIFFERS', { aspect: 'hub-undo', deletion: id }),
        reason: `\`lattice hub undo ${id}\` has not finished. If it was interrupted, run it again.`,
      }));
    return [...waiting.map(({ finding }) => finding), ...unfinished].slice(0, 10);
  }

  stop(): Promise<unknown> {
    this.#timer.cancel();
    this.#records.stop();
    this.#stopping.abort();
    return this.#vault.close();
  }
}
