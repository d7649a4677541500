import { messageOf } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { Edit, EditLog, Move } from './log.ts';
import type { Work } from './move-history.ts';
import { type EditedStore, limitOf } from './stores.ts';

/** How long a connected gateway may take to report, before the edit starts without it. One whose disk fails cannot report. */
const REPORT_WAIT_MS = 10_000;
const CATCH_UP_MS = 60_000;
const PROGRESS_MS = 1_000;
/** A store that failed is tried again after ten times the attempt's duration, and at least this long. */
const RETRY_MS = 3_000;

export interface EditRunnerOptions extends Pick<Work, 'onStaleRollups'> {
  site: string;
  log: EditLog;
  stores: readonly (Pick<EditedStore, 'config' | 'probe' | 'apply'> & { client: { name: string } })[];
  gateways: () => { name: string; isUp: boolean }[];
  /** Makes the label, settings and rules follow a move. Idempotent. */
  follow: (move: Move) => Promise<void>;
  clock: Pick<Clock, 'monotonicMs'>;
}

/** Something that an edit waits for. Those of a `kind` usually pass within moments. */
type Wait = { text: string; kind?: 'turn' | 'catchUp' };

interface Attempts {
  firstMs: number;
  /** By store: the gateways whose buffered readings it had when the edit was last applied, or why that failed. */
  stores: Map<number, { covers?: string; fault?: string; retryMs?: number }>;
}

/**
 * The leader's part: applies the unfinished edits to each store, in order. A gateway's buffer, a hint or another replica may
 * bring points back, so an edit is applied again whenever a store has received a gateway's backlog. It is finished by a pass over all
 * stores once nothing from before the edit is in flight.
 */
export class EditRunner {
  readonly #options: EditRunnerOptions;
  readonly #attempts = new Map<string, Attempts>();

  constructor(options: EditRunnerOptions) {
    this.#options = options;
  }

  /** Does what can be done now. Rejects only if the signal aborts or the log cannot be written. */
  async round(signal: AbortSignal): Promise<void> {
    /** Why a store does not get an edit, and therefore none of the later ones. */
    const blocked = new Map<number, Wait>();
    let isFirst = true;
    for (const edit of this.#options.log.unfinished) {
      isFirst = (await this.#advance(edit, blocked, isFirst, signal)) && isFirst;
    }
  }

  /** Resolves with whether the edit is finished. */
  async #advance(edit: Edit, blocked: Map<number, Wait>, isFirst: boolean, signal: AbortSignal): Promise<boolean> {
    const { site, log, follow, onStaleRollups, clock } = this.#options;
    const { id } = edit;
    const attempts = this.#attempts.getOrInsertComputed(id, () => ({
      firstMs: clock.monotonicMs(),
      stores: new Map(),
    }));
    const waits: Wait[] = [];
    if (edit.kind !== 'delete' && !log.statusOf(id).isFollowed) {
      await follow(edit).then(
        () => log.setStatus(id, { isFollowed: true }),
        (error) => waits.push({ text: `settings and rules: ${messageOf(error)}` }),
      );
    }
    const gateways = this.#options.gateways().map((one) => ({ ...one, lacking: log.reportOf(one.name)[id] }));
    const isEarly = clock.monotonicMs() - attempts.firstMs < REPORT_WAIT_MS;
    const stores = [...this.#options.stores.entries()].filter(([, { config }]) => limitOf(config, edit) === undefined);
    if (isEarly && gateways.some(({ isUp, lacking }) => isUp && lacking === undefined)) {
      for (const [at, { client }] of stores)
        blocked.set(at, { text: `${client.name}: an earlier edit comes first`, kind: 'turn' });
      return false;
    }
    const probes = stores.map(async ([at, store]) => {
      const hasHints = await store
        .probe(signal)
        .catch((error) => void blocked.set(at, { text: `${store.client.name}: ${messageOf(error)}` }));
      if (!blocked.has(at) && gateways.some(({ isUp, lacking }) => isUp && lacking?.includes(at)))
        blocked.set(at, { text: `${store.client.name}: it is catching up`, kind: 'catchUp' });
      return hasHints;
    });
    const hasHints = (await Promise.all(probes)).includes(true);
    for (const { name, lacking, isUp } of gateways) {
      if (lacking === undefined || (!isUp && stores.some(([at]) => lacking.includes(at))))
        waits.push({ text: `${name}: it is offline or has not reported` });
    }
    const isFinal = isFirst && !hasHints && waits.length === 0 && stores.every(([at]) => !blocked.has(at));
    const ready = stores.map(([at]) => at).filter((at) => !blocked.has(at));
    if (edit.kind !== 'delete') await log.markStarted(id, ready);
    let hasApplied = false;
    for (const [at, store] of stores) {
      const covers = isFinal ? 'all' : gateways.map(({ lacking }) => lacking?.includes(at) === false).join();
      const known = attempts.stores.get(at);
      const startMs = clock.monotonicMs();
      if (known?.fault !== undefined && startMs < (known.retryMs ?? 0)) blocked.set(at, { text: known.fault });
      if (blocked.has(at) || known?.covers === covers) continue;
      let reportedMs = startMs;
      const onProgress = (text: string): void => {
        if (clock.monotonicMs() - reportedMs < PROGRESS_MS) return;
        reportedMs = clock.monotonicMs();
        log.setStatus(id, { state: 'running', progress: `${store.client.name}: ${text}` });
      };
      try {
        await log.inTurn(() =>
          store.apply(edit, {
            site,
            signal,
            onProgress,
            onStaleRollups,
            limitMsOf: (device) => log.limitMsOf(edit, device, at),
          }),
        );
        attempts.stores.set(at, { covers });
        hasApplied = true;
      } catch (error) {
        const [fault, nowMs] = [`${store.client.name}: ${messageOf(error)}`, clock.monotonicMs()];
        attempts.stores.set(at, { fault, retryMs: nowMs + Math.max(RETRY_MS, 10 * (nowMs - startMs)) });
        blocked.set(at, { text: fault });
      }
    }
    signal.throwIfAborted();
    waits.push(...stores.flatMap(([at]) => blocked.get(at) ?? []));
    const isDone = isFinal && waits.length === 0;
    if (!isDone && waits.length === 0)
      waits.push({ text: isFirst ? 'writes between the stores' : 'an earlier edit', kind: 'turn' });
    // A store that is reachable catches up within moments, so the edit does not count as stuck yet.
    const isBusy =
      (isEarly && waits.every(({ kind }) => kind === 'turn')) ||
      (clock.monotonicMs() - attempts.firstMs < CATCH_UP_MS && waits.some(({ kind }) => kind === 'catchUp'));
    const passes = log.statusOf(id).passes + Number(hasApplied);
    const state = isDone ? 'done' : isBusy ? 'running' : 'waiting';
    const waitingFor = waits.map(({ text }) => text);
    log.setStatus(id, { state, passes, waitingFor, progress: '', driver: this.#options.stores[0]?.config.driver });
    if (isDone) this.#attempts.delete(id);
    return isDone;
  }
}
