import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { stateFile } from '../../core/base/files/index.ts';
import { serial } from '../../core/base/structures/serial.ts';
import { AgeMarks, type Cluster } from '../federation/index.ts';
import type { BrokerFederationPort } from './federation-port.ts';
import type { BrokerContext, BrokerPart } from './part.ts';

/** A record this old is assumed to survive a power cut. A cheap disk can lose newer ones even after a sync. */
const SETTLE_MS = 120_000;
const SAVE_MS = 15 * 60_000;
const RUNS_MAX = 128;
const PEERS_MAX = 512;

const position = z.int().min(0);
const runId = z.string().max(32);
const reportSchema = z.object({ runs: z.array(runId).max(RUNS_MAX), settled: position });
const progressSchema = z.object({ run: runId, settled: position });
const fileSchema = z.object({
  runs: z.array(z.object({ id: runId, from: position })),
  rolledBackUntil: position,
  peers: z.array(z.tuple([z.string(), reportSchema])),
});
type Report = z.infer<typeof reportSchema>;

/**
 * Detects a rollback: the journal was restored from an old copy. Each broker reports to its peers the ids of its runs (one per start) and
 * the position that its journal had SETTLE_MS ago. The peers save the report, and send it back when they reconnect. A power cut loses only
 * records newer than that position, so if the broker's next run began below it, the journal was rolled back.
 */
export function createRollbackWitness(
  { config, store, clock }: BrokerContext,
  port: BrokerFederationPort,
  cluster: Cluster,
  onRollback: (peer: string, copyEnd: number) => void,
): BrokerPart {
  const file = stateFile(join(config.dataDir, 'witness.json'), fileSchema, { isPlain: true });
  const foundEnd = store.log.nextPosition;
  const [ages, inTurn] = [new AgeMarks(SETTLE_MS), serial()];
  let runs: z.infer<typeof fileSchema>['runs'] = [];
  let peers = new Map<string, Report>();
  let [settled, savedMs, savedText] = [0, 0, ''];

  const send = (to: string, kind: string, body: object) => cluster.send(to, kind, Buffer.from(JSON.stringify(body)));
  const returnReport = (to: string) => send(to, 'witnessed', peers.get(to) ?? { runs: [], settled: 0 });
  /** Saves the state if it has changed. Errors are ignored, so that the broker can run on a full disk; the next save retries. */
  const save = (): Promise<void> =>
    inTurn(async () => {
      savedMs = clock.monotonicMs();
      const text = JSON.stringify({ runs, rolledBackUntil: port.rolledBackUntil, peers: [...peers] });
      if (runs.length > 0 && text !== savedText) await file.save(text);
      savedText = text;
    }).catch(() => {});
  const beginRun = (from: number): void => {
    runs.push({ id: randomBytes(6).toString('base64url'), from });
    // Trim the list of runs (one per broker start), but keep the first. `judge` recognizes a peer's report as being about this journal by a
    // run id that both have, and even a very old report has the first id.
    runs.splice(1, runs.length - RUNS_MAX);
  };

  const judge = (peer: string, report: Report): void => {
    const lastShared = runs.findLastIndex(({ id }) => report.runs.includes(id));
    // The report may be about another journal that had this broker's name.
    if (lastShared < 0) return;
    const fork = runs[lastShared + 1];
    // `fork` is the first run that the peer has not heard of. The position since which this broker has had no link (`unlinkedFrom`) may
    // come from an outdated file in a restored folder, so raise it to the start of that run.
    if (fork) port.unlinkedFrom = Math.max(port.unlinkedFrom, fork.from);
    const end = fork?.from ?? store.log.nextPosition;
    if (report.settled <= end) settled = Math.max(settled, report.settled);
    else if (end > port.rolledBackUntil) {
      // The journal was rolled back. A restart adds an entry to `runs` that marks where the new records begin, but a VM restored from a
      // memory snapshot does not restart, so add that entry here.
      if (!fork) beginRun(end);
      onRollback(peer, end);
    }
  };

  port.onPositionQuery = returnReport;
  cluster.onReachableChanged((joined, left) => {
    for (const peer of joined) returnReport(peer);
    if (left.length > 0) void save();
  });
  cluster.onDatagram('witnessed', (peer, body) => {
    const report = tryParseJson(body, reportSchema);
    if (report === undefined) return;
    judge(peer, report);
    // On a rollback, judge() drops stale messages from the session queues. Wait until that is on disk before sending a new report, which
    // replaces the peer's saved one: after a crash, only the saved report could reveal the rollback again.
    store.after(() => send(peer, 'runs', { runs: runs.map(({ id }) => id), settled }));
  });
  cluster.onDatagram('runs', (peer, body) => {
    const report = tryParseJson(body, reportSchema);
    if (report === undefined || report.runs.at(-1) === peers.get(peer)?.runs.at(-1)) return;
    peers = new Map([...peers.set(peer, report)].slice(-PEERS_MAX));
    void save();
  });
  cluster.onDatagram('settled', (peer, body) => {
    const [progress, report] = [tryParseJson(body, progressSchema), peers.get(peer)];
    if (progress && report?.runs.at(-1) === progress.run) report.settled = Math.max(report.settled, progress.settled);
  });

  return {
    async start() {
      const saved = await file.load();
      peers = new Map(saved?.peers);
      if (saved && !store.isJournalNew) {
        runs = saved.runs.map(({ id, from }) => ({ id, from: Math.min(from, foundEnd) }));
        port.rolledBackUntil = Math.min(saved.rolledBackUntil, foundEnd);
      }
      beginRun(store.isJournalNew ? 0 : foundEnd);
      await save();
    },
    tick() {
      const nowMs = clock.monotonicMs();
      if (nowMs - savedMs >= SAVE_MS) void save();
      ages.note(nowMs, store.log.durablePosition);
      const aged = ages.expired(nowMs);
      if (aged === undefined) return;
      settled = aged;
      for (const peer of cluster.reachable()) send(peer, 'settled', { run: runs.at(-1)?.id, settled });
    },
    stop: save,
  };
}
