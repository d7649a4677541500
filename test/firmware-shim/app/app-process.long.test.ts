import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { AppProcess } from '../../../firmware-shim/app/app-process.ts';
import { eventually } from '../../support/eventually.ts';
import { ENTRY } from '../../support/mesh.ts';
import { firstOf } from '../../support/tier.ts';

/** The body of `start` is on line 2. */
function write(body: string) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lattice-app-')));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const file = join(root, 'main.ts');
  const head =
    'export default { metrics: { n: {} }, settings: { intervalMs: 20 }, async start({ clock, report }) { let n = 0;';
  writeFileSync(file, `${head}\n${body}\n} };`);
  return { root, file };
}

function run(body: string, options = {}) {
  const entry = write(body);
  const seen = { readings: [], lines: [], skipped: [] };
  const child = new AppProcess({
    ...entry,
    home: entry.root,
    device: 'pi',
    settings: {},
    clock: systemClock,
    nowMs: () => undefined,
    onReading: (values) => seen.readings.push(values),
    onLine: (line) => seen.lines.push(line),
    onSkipped: (reason) => seen.skipped.push(reason),
    ...options,
  });
  onTestFinished(() => void child.stop());
  void child.started.then(() => child.ask('run')).catch(() => {});
  return { child, ...entry, ...seen };
}

function isRunning(pid: string): boolean {
  try {
    return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false;
  }
}

const READ = 'return { read: () => ({ n: n++ }) };';
it.each(
  firstOf([
    ['throw new Error("No bus");', 'failed at main.ts:2: No bus', {}],
    ['let 1;', /^failed at main\.ts:2: /, {}],
    [`setTimeout(() => Promise.reject(new Error("Late")), 50); ${READ}`, 'failed at main.ts:2: Late', {}],
    ['return { read: () => ({ m: 1 }) };', 'failed at main.ts: read() returned "m", which is not in metrics', {}],
    ['process.exit(0);', 'exited with code 0', {}],
    ['await new Promise(() => {});', 'did not start in 1 s', { startMs: 1_000 }],
    ['return { read() { for (;;); } };', 'did not respond for 0.5 s, at main.ts:2', { hangMs: 500 }],
    [
      `const all = []; setInterval(() => all.push(Buffer.alloc(1e7, 1)), 10); ${READ}`,
      /^used more than 300 MiB/,
      { memoryMib: 300 },
    ],
    [
      `const all = []; setInterval(() => all.push(Array(1e6).fill(0.5)), 30); ${READ}`,
      /^used more than 300 MiB/,
      { memoryMib: 300 },
    ],
  ]),
)('reports the failure of: %s', async (body, how, limits) => {
  expect(await run(body, { limits }).child.failed).toMatch(how);
});

it.each([
  ['large', { table: Array(1_000).fill(10) }],
  ['many', Object.fromEntries(Array.from({ length: 130 }, (_, at) => [`s${at}`, 1]))],
])("refuses settings too %s for the report that the shim's updates need", async (_, settings) => {
  const { root, file } = write('');
  writeFileSync(file, `export default { metrics: {}, settings: ${JSON.stringify(settings)}, start() { ${READ} } };`);
  const { child } = run('', { root, file });
  expect(await Promise.race([child.failed, child.started])).toMatch('more than 64 settings or 2048 bytes');
});

it('skips a reading that throws, and fails at the third in a row', async () => {
  const { child, readings, skipped } = run(
    'return { read() { if (++n === 2 || n > 3) throw new Error("At " + n); return { n }; } };',
  );
  expect(await child.failed).toBe('failed at main.ts:2: At 6');
  expect(readings).toEqual([{ n: 1 }, { n: 3 }]);
  expect(skipped).toEqual([2, 4, 5].map((n) => `The program failed at main.ts:2: At ${n}.`));
});

it('takes a switch command that does not end for a hang [full]', async () => {
  const { child } = run('return { read() {}, switches: { fan: (isOn) => isOn && new Promise(() => {}) } };', {
    limits: { hangMs: 1_000 },
  });
  await child.started;
  await expect(child.inTime('switching', child.ask('call', 'gpio', { output: 'fan', value: true }))).rejects.toThrow(
    'not running',
  );
  expect(await child.failed).toBe('did not finish switching in 1 s');
  expect(await child.stop()).toBe(false);
});

it('limits a flood of readings and output', async () => {
  const body = `setInterval(() => { report(); console.log("x\\n".repeat(1000)); }, 0); ${READ}`;
  const startMs = performance.now();
  const { readings, lines, skipped } = run(body, { limits: { perSecond: 10 } });
  await eventually(() => expect(readings.length).toBeGreaterThan(15));
  const countMax = 22 * Math.ceil((performance.now() - startMs) / 1_000);
  expect(Math.max(readings.length, lines.length)).toBeLessThanOrEqual(countMax);
  expect(skipped).toContain('The program prints more than 10 lines a second.');
  expect(skipped).toContain('The program takes more than 10 readings a second, and must wait.');
});

it("gives the program mesh time, its folder and Node.js, but not systemd's variables", async () => {
  vi.stubEnv('NOTIFY_SOCKET', 'socket').stubEnv('WATCHDOG_USEC', '1');
  onTestFinished(() => void vi.unstubAllEnvs());
  const body =
    'return { read() {}, methods: { show: () => ({ ...process.env, cwd: process.cwd(), nowMs: clock.now() }) } };';
  const { child, root } = run(body, { nowMs: () => 1e12 });
  await child.started;
  const shown = await child.ask('call', 'show', {});
  expect(shown).toMatchObject({ HOME: root, cwd: root, nowMs: expect.closeTo(1e12, -5) });
  expect(shown.PATH.split(':')[0]).toBe(dirname(process.execPath));
  expect([shown.NOTIFY_SOCKET, shown.WATCHDOG_USEC]).toEqual([undefined, undefined]);
});

it('ends a blocked program and its subprocess when the shim is killed [full]', async () => {
  const { file } = write(`const { pid } = (await import('node:child_process')).spawn('sleep', ['60']);
    console.log(process.pid, pid); for (const end = Date.now() + 60_000; Date.now() < end; );`);
  const shim = spawn(process.execPath, [ENTRY, 'shim', '--app', file]);
  const pids = String(await once(shim.stderr, 'data'))
    .trim()
    .split(' ');
  const before = pids.map(isRunning);
  shim.kill('SIGKILL');
  expect(before).toEqual([true, true]);
  await eventually(() => expect(pids.map(isRunning)).toEqual([false, false]), 15_000);
});
