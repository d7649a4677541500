import { pino } from 'pino';
import { expect, it } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { builtInMethods, CallServer, logText } from '../../../../core/device/calls/index.ts';
import { parseLogLine } from '../../../../core/device/calls/log-line.ts';
import { LogRing } from '../../../../firmware-shim/commands/index.ts';
import { readLog } from '../../../../gateway/features/devices/read-log.ts';

/** A shim's log behind its call server. `wire` has what subscribers see, and `card` what is written to disk. */
function shim() {
  const ring = new LogRing();
  const [wire, card] = [[], []] as unknown[][];
  const server = new CallServer({
    methods: builtInMethods({ identify: () => ({}), logs: (lines) => ring.last(lines) }),
    records: {
      find: async () => undefined,
      noteBegun: async (id) => void card.push(id),
      noteAnswer: async (reply) => void card.push(reply),
    },
    clock: systemClock,
    nowMs: () => undefined,
    answer: async (reply) => void wire.push(JSON.parse(JSON.stringify(reply))),
  });
  const call = async (params) => {
    await server.take(Buffer.from(JSON.stringify({ id: `${wire.length}`, method: 'logs', params })));
    return wire.at(-1).result;
  };
  return {
    log: pino({ base: { part: 'shim', device: 'pi', site: 'home' }, timestamp: () => ',"time":1000' }, ring),
    call,
    wire,
    card,
  };
}

function follower(lines = 50) {
  let cursor: string | undefined;
  return async (call) => {
    const page = await readLog(call, { lines, cursor });
    ({ cursor } = page);
    return page.lines.map(({ message }) => message);
  };
}

it('follows without losing or repeating a line, even an identical one', async () => {
  const { log, call } = shim();
  const next = follower(2);
  for (const text of ['a', 'b', 'same']) log.info(text);
  expect(await next(call)).toEqual(['b', 'same']);
  expect(await next(call)).toEqual([]);
  for (const text of ['same', 'same', 'same']) log.info(text);
  expect(await next(call)).toEqual(['same', 'same', 'same']);
});

it('counts the lines that it missed, and continues after a restart', async () => {
  const [before, after] = [shim(), shim()];
  const next = follower();
  expect(await next(before.call)).toEqual([]);
  for (let at = 0; at < 203; at++) before.log.info(`${at}`);
  const burst = await next(before.call);
  expect([burst.length, ...burst.slice(0, 2)]).toEqual([201, expect.stringMatching(/^Missed 3 lines/), '3']);
  after.log.info('started');
  expect(await next(after.call)).toEqual([expect.stringMatching(/^The shim restarted/), 'started']);
});

it('shows the lines to no subscriber, and writes nothing to the card', async () => {
  const { log, call, wire, card } = shim();
  log.warn({ source: 'app' }, 'password=hunter2');
  expect((await readLog(call, { lines: 5 })).lines).toEqual([
    { timeMs: 1000, level: 'warn', source: 'program', message: 'password=hunter2', fields: {} },
  ]);
  expect(JSON.stringify(wire) + Buffer.from(wire[0].result.data, 'base64')).not.toContain('hunter2');
  expect(card).toEqual([]);
});

it('keeps a long line valid, also in the plain answer', async () => {
  const { log, call } = shim();
  log.error({ err: '"'.repeat(5_000), list: Array(900).fill(1) }, 'failed');
  const [plain] = await call({ lines: 1 });
  expect(plain.length).toBeLessThanOrEqual(1_000);
  expect(JSON.parse(plain)).toMatchObject({ level: 50, msg: 'failed', err: expect.stringMatching(/^"+…$/) });
});

it('follows a 0.6.0 shim, which knows only `lines`', async () => {
  let all = ['{"level":30,"time":1,"msg":"a"}'];
  const call = async ({ lines, ...other }) => {
    if (Object.keys(other).length > 0) throw new LatticeError('DEVICE_ARGUMENTS_INVALID', 'Unrecognized key.');
    return all.slice(-lines);
  };
  const next = follower();
  expect(await next(call)).toEqual(['a']);
  all.push('{"level":30,"time":2,"msg":"a"}', '{"level":30,"time":3,"msg":"cut sh');
  expect(await next(call)).toEqual(['a', 'cut sh…']);
  expect(await next(call)).toEqual([]);
  all = ['not JSON'];
  expect(await next(call)).toEqual([expect.stringMatching(/^Lines may be missing/), 'not JSON']);
});

it('refuses an answer that is not a log', async () => {
  await expect(readLog(async () => 7, { lines: 1 })).rejects.toMatchObject({ code: 'DEVICE_CALL_FAILED' });
});

it('prints the time, level, source, message and fields', () => {
  const line = { level: 40, time: 1e12, part: 'shim', device: 'pi', code: 'X', err: 'no route', msg: 'no connection' };
  expect(logText(parseLogLine(JSON.stringify(line)))).toMatch(
    /^2001-09-0\d \d\d:\d\d:40 WARN {2}shim {4}no connection code=X err="no route"$/,
  );
});
