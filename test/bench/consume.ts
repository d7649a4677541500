import { readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { connectAsync } from 'mqtt';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { delay, systemClock } from '../../core/base/time/index.ts';
import { subscribe } from '../../library/index.ts';
import { openSite } from '../../library/site/index.ts';
import { residentBytes } from './broker/proc.ts';
import { median, percentile, rounded } from './figures.ts';
import { startLattice } from './ingest/lattice.ts';
import { readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const LINES_PER_WRITE = 10_000;
const ROUNDS = 2;
const MEMORY_MB_MAX = 150;
const LIVE_GAP_MS = 110;

const HELP = `npm run bench -- consume [OPTIONS]

Catching up: writes readings of three metrics to \`lattice serve\`, and reads them all with \`site.consume\`, committing each batch, and with
a chunked InfluxQL query whose JSON is parsed. Compares the mean CPU time, of the node and this process together, over ${ROUNDS} rounds.
Live: publishes a reading every ${LIVE_GAP_MS} ms, and measures the time until it reaches \`subscribe\` or \`site.consume\`, each alone.
Exit code 1 when a goal is missed, 2 when it cannot run.

  --readings N  default: 1000000
  --devices N   default: 100
  --live N      live readings for each reader (default: 100)
  --json        ends in one line of figures
  --help        this text`;

const options = readOptions(HELP, { readings: TEXT, devices: TEXT, live: TEXT });
const readings = wholeNumber('readings', options.readings, 1_000_000);
const devices = wholeNumber('devices', options.devices, 100);
const liveCount = wholeNumber('live', options.live, 100);

function cpuMsOf(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1]!.split(' ');
  return (Number(fields[11]) + Number(fields[12])) * 10;
}
const peakBytes = (pid: number): number =>
  1_024 * Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]);

await runIn(tmpdir(), 'bench-consume', async (folder) => {
  const settings = { gateway: { jobs: { rollups: 'off', retention: 'off' } } };
  const node = await startLattice('serve', { folder, settings });
  const { store, username, password, gateways, brokers, site: name } = node.endpoints;
  const authorization = basicAuthHeader(username, password);
  await load(`${store.url}/write?db=${store.db}&precision=ms`, name, authorization);
  const pid = await node.restart();
  await delay(systemClock, 3_000);
  const site = await openSite({ apiUrl: gateways[0]!.http, username, password });

  const measure = async (read: () => Promise<number>) => {
    const pids = [pid, process.pid];
    // Resets the peaks: proc_pid_clear_refs(5).
    for (const each of pids) writeFileSync(`/proc/${each}/clear_refs`, '5');
    const before = pids.map((each) => ({ cpuMs: cpuMsOf(each), bytes: residentBytes(each) }));
    const count = await read();
    if (count !== readings) throw new Error(`Got ${count} of ${readings} readings.`);
    const [nodeMs, clientMs] = pids.map((each, at) => cpuMsOf(each) - before[at]!.cpuMs) as [number, number];
    const addedMb = pids.map((each, at) => Math.round((peakBytes(each) - before[at]!.bytes) / 1e6));
    return { nodeMs, clientMs, cpuMs: nodeMs + clientMs, addedMb };
  };
  const consume = async (consumer: string): Promise<number> => {
    let count = 0;
    for await (const batch of site.consume(consumer)) {
      count += batch.readings.length;
      await batch.commit();
      if (count >= readings) break;
    }
    return count;
  };
  const query = async (): Promise<number> => {
    const q = 'SELECT temperature, humidity, energy FROM reading GROUP BY *';
    const search = new URLSearchParams({ db: store.db, q, chunked: 'true', epoch: 'ms' });
    const { body } = await fetch(`${store.url}/query?${search}`, { headers: { authorization } });
    let [count, rest] = [0, ''];
    for await (const text of body!.pipeThrough(new TextDecoderStream())) {
      const lines = text.split('\n');
      lines[0] = rest + lines[0];
      rest = lines.pop()!;
      for (const line of lines)
        for (const { values } of JSON.parse(line).results[0].series ?? []) count += values.length;
    }
    return count;
  };
  const [ours, theirs] = [[], []] as Awaited<ReturnType<typeof measure>>[][];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await measure(() => consume(`round-${round}`)));
    theirs.push(await measure(query));
  }

  const url = `mqtt://${brokers[0]!.host}:${brokers[0]!.port}`;
  const device = await connectAsync(url, { username, password });
  /** `listen` calls back with each reading's number until the signal aborts. */
  const latencies = async (listen: (onReading: (n: unknown) => void, signal: AbortSignal) => Promise<void>) => {
    const [ended, found] = [new AbortController(), [] as number[]];
    const listening = listen((sentMs) => found.push(performance.now() - Number(sentMs)), ended.signal);
    await delay(systemClock, 1_500);
    const publish = () => device.publish(`mesh/v1/${name}/live/state`, `{"sentMs":${performance.now()}}`, { qos: 1 });
    // A new consumer first looks at every series, which is catching up. The second reading arrives only after that.
    for (const count of [1, 2]) {
      publish();
      while (found.length < count) await delay(systemClock, LIVE_GAP_MS);
    }
    found.length = 0;
    for (let sent = 0; sent < liveCount; sent++) {
      publish();
      await delay(systemClock, LIVE_GAP_MS);
    }
    await delay(systemClock, 1_000);
    ended.abort();
    await listening;
    if (found.length !== liveCount) throw new Error(`Got ${found.length} of ${liveCount} live readings.`);
    return { p50: rounded(median(found), 2), p95: rounded(percentile(found, 0.95), 2) };
  };
  const streamed = await latencies(async (onReading, signal) => {
    const subscription = await subscribe({ url, username, password, session: 'bench' });
    signal.onabort = () => subscription.close();
    for await (const { values } of subscription) onReading(values['sentMs']);
  });
  // A clean start ends the session, whose queue would slow the next measurement.
  await (await connectAsync(url, { username, password, clientId: 'bench' })).endAsync();
  const consumed = await latencies(async (onReading, signal) => {
    for await (const batch of site.consume('live', { from: 'now', signal })) {
      for (const { values } of batch.readings) onReading(values['sentMs']);
      await batch.commit();
    }
  });
  await Promise.all([site.close(), device.endAsync()]);
  await node.stop();

  const middle = (rounds: typeof ours, key: 'nodeMs' | 'clientMs' | 'cpuMs') => median(rounds.map((each) => each[key]));
  const ratio = rounded(middle(ours, 'cpuMs') / middle(theirs, 'cpuMs'), 2);
  const memory = ['node', 'client'].map((part, at) => {
    const addedMb = Math.max(...ours.map((each) => each.addedMb[at]!));
    return figureOf(
      `consume: memory added to the ${part}`,
      addedMb,
      'MB',
      `under ${MEMORY_MB_MAX}`,
      addedMb < MEMORY_MB_MAX,
    );
  });
  const figures = [
    figureOf('consume: CPU of the node', middle(ours, 'nodeMs'), 'ms'),
    figureOf('consume: CPU of the client', middle(ours, 'clientMs'), 'ms'),
    figureOf('InfluxQL: CPU of the node', middle(theirs, 'nodeMs'), 'ms'),
    figureOf('InfluxQL: CPU of the client', middle(theirs, 'clientMs'), 'ms'),
    figureOf('consume / InfluxQL', ratio, 'times', 'at most 2', ratio <= 2),
    ...memory,
    figureOf('$readings: live p50', streamed.p50, 'ms'),
    figureOf('$readings: live p95', streamed.p95, 'ms'),
    figureOf('consume: live p50', consumed.p50, 'ms', 'at most that of $readings', consumed.p50 <= streamed.p50),
    figureOf('consume: live p95', consumed.p95, 'ms'),
  ];
  tellFigures('consume', figures, options.json, { readings, devices });
});

/** One reading per device and minute, ending a minute ago. */
async function load(url: string, site: string, authorization: string): Promise<void> {
  const startMs = Date.now() - (Math.ceil(readings / devices) + 1) * 60_000;
  for (let from = 0; from < readings; from += LINES_PER_WRITE) {
    const lines = Array.from({ length: Math.min(LINES_PER_WRITE, readings - from) }, (_, at) => {
      const [device, minute] = [(from + at) % devices, Math.floor((from + at) / devices)];
      const fields = `temperature=${(((from + at) * 7_919) % 4_000) / 100},humidity=${40 + (minute % 50)},energy=${minute / 100}`;
      return `reading,device=sensor-${device},site=${site} ${fields} ${startMs + minute * 60_000}`;
    });
    const response = await fetch(url, { method: 'POST', headers: { authorization }, body: lines.join('\n') });
    if (response.status !== 204) throw new Error(`The store refused a write: ${await response.text()}`);
  }
}
