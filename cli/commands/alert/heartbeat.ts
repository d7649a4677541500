import { printResult } from '../../../core/base/command/output.ts';
import { EXIT } from '../../../core/base/errors/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { heartbeatText } from '../../views/alert-lines.ts';
import type { Options } from './alerts.ts';
import { testText } from './text.ts';

export async function setHeartbeat(options: Options & { url: string; every?: number; idle?: number }): Promise<number> {
  const body = { url: options.url, intervalMs: options.every, idleMs: options.idle };
  const text =
    'Set the heartbeat URL. Calls start with the next stored reading; try one now with `lattice alert heartbeat test`.';
  return printResult(options.json, await callSite(options, ALERTS.setHeartbeat, { body }), () => text);
}

export async function showHeartbeat(options: Options): Promise<number> {
  return printResult(options.json, await callSite(options, ALERTS.heartbeat), ({ heartbeat }) =>
    heartbeat ? heartbeatText(heartbeat) : 'No heartbeat URL is set. See `lattice alert heartbeat set --help`.',
  );
}

export async function testHeartbeat(options: Options): Promise<number> {
  const result = await callSite(options, ALERTS.testHeartbeat);
  printResult(options.json, result, testText);
  return result.results.every(({ ok }) => ok) ? EXIT.ok : EXIT.failed;
}

export async function removeHeartbeat(options: Options): Promise<number> {
  const text = 'Removed the heartbeat URL. Pause its monitor, or it will report the site as down.';
  return printResult(options.json, await callSite(options, ALERTS.removeHeartbeat), () => text);
}
