import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { count, printResult } from '../../../core/base/command/output.ts';
import { pasteableCommand, pasteableText } from '../../../core/base/command/pasteable-command.ts';
import { replaceLine } from '../../../core/base/command/terminal.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { repeat, systemClock } from '../../../core/base/time/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { meshDelivery } from '../../../core/protocol/index.ts';
import {
  loadSettings,
  type MeshChoice,
  type NetworkChoice,
  readCounts,
  settleCounts,
  settleNetwork,
  siteEngines,
  type WantedCounts,
} from '../../../core/site/local-mesh/index.ts';
import { isTrialFolder, trialRefusal } from '../../../core/site/trial/index.ts';
import type { FaultName } from '../../../dashboards/console/model/faults.ts';
import type { EngineOptions } from '../../../server/engines/options.ts';
import { adoptEngines, withEngineOptions } from '../../../server/engines/settle.ts';
import { checkNoJoinBegun } from '../../../server/unfinished-join.ts';
import { gatewayStatus } from '../../clients/gateway-api.ts';
import { inDataFolder, waitForShutdown } from '../../offline/data-folder/lifecycle.ts';
import { findingsOf } from '../../offline/status/findings.ts';
import { banner } from '../../views/banner.ts';
import { deliveryLine } from '../../views/delivery-lines.ts';
import { demoBanner } from './demo-banner.ts';
import type { FaultRunner } from './faults/runner.ts';
import { MeshRun } from './mesh-run.ts';

/** Omitted counts default to those saved in the data folder. */
export interface UpOptions
  extends Pick<MeshChoice, 'devices' | 'demo' | 'portBase' | 'keepDays'>,
    WantedCounts,
    Omit<EngineOptions, 'forceLayout'>,
    NetworkChoice {
  data: string;
  json: boolean;
  encryptionKeyFile?: string | undefined;
  entry: string;
}

const LIVE_INTERVAL_MS = { terminal: 1_000, file: 10_000 };
/** A larger fleet is too costly to list for each live line. */
const LISTED_DEVICES_MAX = 300;

/** Runs a mesh until Ctrl-C. Throws DATA_LOCKED, REFUSED_FOR_SAFETY, USAGE, and what MeshRun.start throws. */
export async function up(options: UpOptions): Promise<number> {
  const dataDir = resolve(options.data);
  if (existsSync(join(dataDir, 'node', 'node.json'))) {
    throw new LatticeError(
      'REFUSED_FOR_SAFETY',
      `${dataDir} belongs to a node; start it with \`lattice serve\`. For the demo, use another --data folder.`,
    );
  }
  return inDataFolder(dataDir, () => runMesh(options, dataDir), options.encryptionKeyFile);
}

async function runMesh(options: UpOptions, dataDir: string): Promise<number> {
  checkNoJoinBegun(dataDir);
  if (isTrialFolder(dataDir)) throw trialRefusal('run as a demo; start it with `lattice serve`');
  const say = options.json ? () => {} : (line: string) => io().stdout.write(`${line}\n`);
  const tell = (line: string): void => {
    replaceLine(io().stdout);
    io().stderr.write(`${pasteableText(line)}\n`);
  };
  const counts = settleCounts(dataDir, readCounts(dataDir), options);
  const network = await settleNetwork(dataDir, options);
  const settings = await withEngineOptions(dataDir, loadSettings(dataDir), options);
  const engines = siteEngines(settings);
  if (options.store !== undefined && engines.store && (options.stores ?? 1) > 1)
    throw new LatticeError('USAGE', '--stores counts embedded stores, and none runs with --store.');
  (await adoptEngines(dataDir, settings, options.keepDays)).forEach(tell);
  const fatal = Promise.withResolvers<never>();
  const ended = Promise.race([waitForShutdown(), fatal.promise]);
  const started = Promise.withResolvers<FaultRunner>();
  const run = new MeshRun({
    ...options,
    ...counts,
    network,
    engines,
    dataDir,
    onRestarting: (name, reason) => tell(`${name} ${reason}; restarting.`),
    onWarning: tell,
    onFatal: fatal.reject,
    onFault: options.demo ? async (name) => (await started.promise).control(name as FaultName | undefined) : undefined,
  });
  let faults: FaultRunner | undefined;
  let demo: { stop(): Promise<void> } | undefined;
  try {
    const stores = counts.stores === 1 ? ', the store' : `, ${counts.stores} stores`;
    say(
      `Starting ${counts.brokers} brokers, ${counts.gateways} gateways${engines.store ? '' : stores} and the console …`,
    );
    const endpoints = await Promise.race([run.start(), ended.then(() => undefined)]);
    if (endpoints !== undefined) {
      printResult(options.json, endpoints, (all) => (options.demo ? demoBanner(all, options.portBase) : banner(all)));
      if (options.demo) {
        demo = (await import('./demo.ts')).startDemo(dataDir, endpoints.site, tell);
        faults = new (await import('./faults/runner.ts')).FaultRunner(run);
        started.resolve(faults);
      }
      const live = options.json ? undefined : liveLine(run);
      await ended.finally(() => live?.cancel());
    }
    say('\nStopping …');
  } finally {
    await faults?.stop();
    await demo?.stop();
    await run.stop();
  }
  say(`Stopped. The data is in ${dataDir}.`);
  return EXIT.ok;
}

/** Live counts: one overwritten line on a terminal, or else a new line every 10 s. */
function liveLine(run: MeshRun): { cancel(): void } {
  const isTerminal = io().stdout.isTTY;
  const show = async (): Promise<void> => {
    const endpoints = run.endpoints();
    const answers = await Promise.allSettled(endpoints.gateways.map((gateway) => gatewayStatus(endpoints, gateway)));
    const statuses = answers.filter((answer) => answer.status === 'fulfilled').map(({ value }) => value);
    // The sum counts a device twice if its topics belong to two gateways, or if a cut-off gateway still claims it.
    const sum = statuses.reduce((total, status) => total + status.devices, 0);
    const asked = sum <= LISTED_DEVICES_MAX && endpoints.gateways.find(({ id }) => id === statuses[0]?.id);
    const query = { all: 'true', brief: 'true' };
    const devices = asked
      ? await callGateways(endpoints, DEVICES.list, { at: asked, query, timeoutMs: 3_000 }).then(
          (all) => count(all.length),
          () => undefined,
        )
      : undefined;
    const p99Ms = Math.max(0, ...statuses.map(({ latencyMs }) => latencyMs.p99));
    const silent = endpoints.gateways.length - statuses.length;
    const delivery = meshDelivery(statuses);
    // The warning goes at the start of the line, since a narrow terminal truncates the end.
    const needsAttention = findingsOf({ brokers: [], gateways: statuses, delivery }).length > 0;
    const line = `${needsAttention ? `CHECK ${pasteableCommand(endpoints.dataDir)('status')} · ` : ''}${devices ?? `about ${count(sum)}`} devices · ${deliveryLine(delivery)} · p99 ${count(p99Ms)} ms${silent > 0 ? ` · ${silent} gateways unreachable` : ''}`;
    if (isTerminal) replaceLine(io().stdout, `  ${line.slice(0, (io().stdout.columns ?? 120) - 3)}`);
    else io().stdout.write(`${line}\n`);
  };
  void show();
  return repeat(systemClock, isTerminal ? LIVE_INTERVAL_MS.terminal : LIVE_INTERVAL_MS.file, show);
}
