import { bulkWork } from '../../../core/base/process/index.ts';
import { OnDemandTimer } from '../../../core/base/time/index.ts';
import { hasRoleIn, type Meter } from '../../../core/history/index.ts';
import { deviceKey } from '../../../core/protocol/index.ts';
import { factsOf } from '../../history/index.ts';
import { keepMsOf } from '../../jobs/rollups/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { ConsumptionJob, openTargets } from './index.ts';

const NAME = 'consumption';
/** Gathers a burst of changes into one run. */
const SETTLE_MS = 1_000;

const NEEDS = ['decoding', 'deps', 'devices', 'leaderTasks', 'settings', 'state'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/**
 * Computes consumption from cumulative metrics, such as an energy meter's total, and stores it as a series for Grafana. The leader gateway
 * does so on a schedule, and after stored readings are edited or a setting changes.
 */
export const consumption = defineFeature({ name: NAME, needs: NEEDS, start });

function start({
  config,
  deps: { clock },
  leaderTasks,
  settings: siteSettings,
  decoding,
  devices,
  state,
}: Given): Running | undefined {
  const { site, jobs } = config;
  const { settings } = state;
  if (jobs.consumption === 'off') return undefined;
  const rollupKeepMs = jobs.rollups === 'off' ? undefined : keepMsOf(config.retention);
  let meters: Meter[] = [];
  const job = new ConsumptionJob({
    site,
    clock,
    get timeZone() {
      return decoding.timeZone;
    },
    describe: (device, metric) =>
      factsOf(metric, devices.entry(device), settings.latest(deviceKey(site, device))?.settings.get(metric)),
    calibrations: (device, metric) => settings.calibrations(deviceKey(site, device), metric),
    changedMs: (device, metric) => settings.latest(deviceKey(site, device))?.sinceMs.get(metric),
    statedCounters: () => new Set([...state.devices.statedCounters(), ...meters.map(({ metric }) => metric)]),
    hasRole: (device, metric) => hasRoleIn(meters, device, metric),
    open: (signal) => ({
      stores: openTargets(config.store, { site, clock, signal, rollupKeepMs }),
      copies: config.copies.flatMap((copy) => openTargets(copy, { site, clock, signal })),
    }),
  });
  let isAfterChange = false;
  const changed: OnDemandTimer = new OnDemandTimer(clock, SETTLE_MS, () => {
    if (leaderTasks.tryRun(NAME, () => changed.arm())) isAfterChange = true;
  });
  settings.onChange(() => changed.arm());
  siteSettings.onChange(({ timeZone }) => {
    if (timeZone !== decoding.timeZone) changed.arm();
  });
  siteSettings.onRecord(() => {
    if (JSON.stringify(siteSettings.record.meters ?? meters) !== JSON.stringify(meters)) changed.arm();
  });
  leaderTasks.addJob({
    name: NAME,
    schedule: jobs.consumption,
    async run({ signal, isAskedFor, progress }) {
      const hasBudget = !isAskedFor || isAfterChange;
      isAfterChange = false;
      // A cached list may not be loaded yet, and the job deletes the consumption of a power that has no role.
      meters = (await siteSettings.read({ signal })).meters ?? meters;
      bulkWork.running++;
      return job.run(signal, hasBudget, progress).finally(() => bulkWork.running--);
    },
  });
  return {
    onEdit(event) {
      // Runs the job now if this gateway leads. If not, the leader's scheduled runs find the imported readings.
      if (event.kind === 'import') leaderTasks.tryRun(NAME);
      if (event.kind !== 'history') return;
      job.noteEdited(event.devices);
      changed.arm();
    },
    stop: () => changed.cancel(),
  };
}
