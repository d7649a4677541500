import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { table } from '../../../core/base/command/output.ts';
import { pasteableText } from '../../../core/base/command/pasteable-command.ts';
import { fullRemedyOf } from '../../../core/base/errors/codes.ts';
import { ERROR_CODES, type ErrorCode, EXIT } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { clockFaults, type GatewayStatus, type ShardsView } from '../../../core/protocol/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { floatingFault } from '../../clients/floating-address.ts';
import { meshShards } from '../../clients/mesh-shards.ts';
import { bestConsensusStatus, consensusWarnings } from '../../views/cluster-table.ts';
import { ranges } from '../../views/shards-table.ts';
import { problemsOf } from '../status/findings.ts';
import { meshStatus } from '../status/status.ts';
import { checkPanelQueries } from './panels.ts';
import { type ProbeResult, probePaths } from './trace.ts';

export interface DoctorOptions {
  data: string;
  timeoutS: number;
  json: boolean;
}

/**
 * Sends a probe over every path and reports where it failed. Exit code 1 for a failed probe, no consensus, an unreliable clock, a
 * shard without a standby, an unhealthy part, or a failing Grafana panel.
 */
export async function doctor(options: DoctorOptions): Promise<number> {
  const endpoints = loadEndpoints(resolve(options.data));
  // Without a shard map, hashing alone determines a probe's gateway.
  const map = await meshShards(endpoints).catch(() => undefined);
  const [results, mesh] = await Promise.all([
    probePaths(endpoints, systemClock, options.timeoutS * 1000, map),
    meshStatus(endpoints, systemClock),
  ]);
  const shards = shardFaults(map?.map);
  const agreement = consensusFaults(mesh.gateways);
  const time = clockFaults(mesh.gateways).map(({ text }) => `${text}; see \`lattice time\`.`);
  const problems = problemsOf({ ...mesh, floatingFault: await floatingFault(endpoints, systemClock) });
  // If no probe got through, the panels would only repeat its error.
  const panels = results.some(({ ok }) => ok)
    ? await checkPanelQueries(resolve(options.data), endpoints, systemClock)
    : { isChecked: false };
  const grafana = panels.fault === undefined ? [] : [`In Grafana, ${panels.fault}.`];
  const faults = [...agreement, ...time, ...shards, ...problems, ...grafana];
  const ok = results.every((result) => result.ok) && faults.length === 0;
  // The probes use the site's present address, so they say nothing about devices that know another.
  const hasMoved = mesh.gateways.some((each) => each.problems?.some(({ code }) => code === 'SITE_MOVED'));
  const text = [doctorText(results, outputOf(endpoints.store).language !== undefined, hasMoved), ...faults].join('\n');
  const told = { ok, paths: results, agreement, time, shards, problems, panels };
  io().stdout.write(options.json ? `${JSON.stringify(told)}\n` : `${pasteableText(text)}\n`);
  return ok ? EXIT.ok : EXIT.failed;
}

function consensusFaults(statuses: readonly GatewayStatus[]): string[] {
  const faults = consensusWarnings(statuses);
  const best = bestConsensusStatus(statuses.map(({ agreement }) => agreement));
  if (best !== undefined && best.leader === undefined) {
    const { what, remedy } = ERROR_CODES.COORDINATION_UNAVAILABLE;
    faults.unshift(`The gateways have no leader. COORDINATION_UNAVAILABLE: ${what} ${remedy}`);
  }
  return faults;
}

function shardFaults(map: ShardsView | undefined): string[] {
  const alone = map?.shards.filter(({ standBy }) => standBy === undefined) ?? [];
  if (map === undefined || alone.length === 0 || map.members.length < 2) return [];
  const { what, remedy } = ERROR_CODES.SHARDS_WITHOUT_STAND_BY;
  const which = ranges(alone.map(({ shard }) => shard));
  return [`Shards without a standby: ${which}. SHARDS_WITHOUT_STAND_BY: ${what} ${remedy}`];
}

export function doctorText(results: readonly ProbeResult[], isQueried: boolean, hasMoved: boolean): string {
  const rows = results.map(({ broker, gateway, ok, hop, reason, tookMs }) => [
    broker,
    gateway,
    ok ? 'passed' : `FAILED at ${hop}`,
    ok ? `${Math.round(tookMs)} ms` : (reason ?? ''),
  ]);
  const lines = [table(['BROKER', 'GATEWAY', 'RESULT', ''], rows)];
  const codes = new Set(results.flatMap(({ code }) => (code === undefined ? [] : [code as ErrorCode])));
  for (const code of codes) lines.push(`${code}: ${ERROR_CODES[code].what} ${fullRemedyOf(code)}`);
  if (!hasMoved && results.every(({ ok }) => ok))
    lines.push(
      `Every path works: broker, rights (ACL), link, gateway, store${isQueried ? ', dashboard query' : ' (write-only)'}.`,
    );
  return lines.join('\n');
}
