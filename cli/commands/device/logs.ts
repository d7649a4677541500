import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { escapeField } from '../../../core/base/command/terminal.ts';
import { codeOf, EXIT, messageOf } from '../../../core/base/errors/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { type LogLine, type LogPage, logText, notice } from '../../../core/device/calls/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { shutdownSignal } from '../../clients/site.ts';

const RETRY_MS = 2_000;
/** The errors that a restart of the device or of the site causes. */
const TRANSIENT = ['DEVICE_OFFLINE', 'DEVICE_CALL_LATE', 'DEVICE_BUSY', 'UNREACHABLE'];

/** Throws UNREACHABLE, OPERATOR_REQUIRED and DeviceCaller's errors. */
export async function deviceLogs(
  device: string,
  options: { data: string; json: boolean; lines?: number; follow?: boolean },
): Promise<number> {
  const { json, lines, follow } = options;
  const params = { site: loadEndpoints(resolve(options.data)).site, device };
  const print = (line: LogLine): unknown =>
    io().stdout.write(`${escapeField(json ? JSON.stringify(line) : logText(line))}\n`);
  const signal = follow ? shutdownSignal() : undefined;
  const stopped = new Promise<undefined>((end) => signal?.addEventListener('abort', () => end(undefined)));
  let cursor: string | undefined;
  let isWaiting = false;
  do {
    let page: LogPage | undefined;
    try {
      page = await Promise.race([
        callSite(options, DEVICES.logs, { params, query: { lines, ...(cursor && { cursor }) } }),
        stopped,
      ]);
    } catch (error) {
      const isTransient =
        TRANSIENT.includes(codeOf(error)) || (cursor !== undefined && codeOf(error) === 'DEVICE_UNKNOWN');
      if (!follow || !isTransient) throw error;
      if (!isWaiting) print(notice(`Waiting for ${device}. ${messageOf(error)}`));
    }
    isWaiting = page === undefined;
    cursor = page?.cursor ?? cursor;
    page?.lines.forEach(print);
    if (follow) await delay(systemClock, page?.pollMs ?? RETRY_MS, signal);
  } while (signal?.aborted === false);
  return EXIT.ok;
}
