import { messageOf } from '../../core/base/errors/index.ts';
import { modbusSettings } from '../../core/device/setup/inputs.ts';
import type { ModbusConfig } from '../../core/device/setup/inputs-config.ts';
import { declaredOf, type Poll, type ScheduledJob, Scheduler } from '../../core/inputs/polling/index.ts';
import { modbus } from '../../core/inputs/polling/modbus/index.ts';
import { withIssues } from '../../core/protocol/index.ts';
import type { Output } from '../gpio/index.ts';
import { keepsFailing } from '../sensors.ts';
import { Input, type InputDeps } from './input.ts';

/** A write is dropped if the bus stays busy for this long. */
const WRITE_WAIT_MS = 5_000;

/** A point's metric, and its output if it is a writable switch, is named `UNIT.POINT`. Throws as `modbusSettings` does. */
export function openModbus(units: Record<string, ModbusConfig>, deps: InputDeps) {
  const outputs = new Map<string, Output>();
  const scheduled = new Map<string, ScheduledJob>();
  const jobs = Object.entries(units).map(([unit, config]) => {
    const input = new Input(unit, deps);
    const settings = modbusSettings(unit, config);
    const points = modbus.pointsOf(settings);
    const declared = declaredOf(points.map((point) => ({ ...point, name: `${unit}.${point.name}` })));
    let failures = 0;
    const onPoll = (result: Poll | Error): void => {
      const { values, errors, issues }: Poll =
        result instanceof Error ? { values: {}, errors: [messageOf(result)] } : result;
      const named = points.map(({ name }) => [`${unit}.${name}`, values[name] ?? null]);
      failures = errors.length === 0 ? 0 : failures + 1;
      // As with a sensor, a point is only omitted until its unit keeps failing.
      const isBrief = failures > 0 && input.isOk && !keepsFailing(failures, (failures - 1) * config.intervalMs);
      void input.report(
        Object.fromEntries(isBrief ? named.filter(([, value]) => value !== null) : named),
        (!isBrief && errors.join(' ')) || undefined,
        withIssues(declared, issues, `${unit}.`),
      );
    };
    for (const { name } of points.filter(({ writable }) => writable === 'switch')) {
      outputs.set(`${unit}.${name}`, async (isOn) => {
        const job = scheduled.get(unit) as ScheduledJob;
        await job.write(name, isOn, deps.clock.monotonicMs() + WRITE_WAIT_MS);
        // Publishes the new state. `onPoll` gets a failure.
        job.read(deps.clock.monotonicMs() + WRITE_WAIT_MS).catch(() => {});
      });
    }
    return { unit, poller: modbus, settings, everyMs: config.intervalMs, onPoll };
  });
  return {
    outputs,
    start(): void {
      const scheduler = new Scheduler(deps.clock);
      for (const job of jobs) scheduled.set(job.unit, scheduler.add(job));
    },
    stop: () => Promise.all([...scheduled.values()].map((job) => job.remove())),
  };
}
