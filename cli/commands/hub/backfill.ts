import { setTimeout } from 'node:timers/promises';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { HUB } from '../../../core/operations/hub.ts';
import { HUB_HISTORY } from '../../../core/operations/hub-history.ts';
import { callSite } from '../../clients/gateway-api.ts';

type Options = { data: string; json: boolean; from?: string; accept?: boolean; wait: boolean };

const POLL_MS = 2_000;
const BACKGROUND = 'The site sends its history in the background, also after a restart.';

export async function backfill(options: Options): Promise<number> {
  const { from, accept, wait, json } = options;
  let progress = await callSite(options, HUB_HISTORY.backfill, { body: { from, accept } });
  if (accept || !wait) return printResult(json, progress, accept ? 'The differences are accepted.' : BACKGROUND);
  const before = progress.resent;
  if (!json) io().stderr.write(`${BACKGROUND} Ctrl-C only stops this display.\n`);
  for (let shown = ''; progress.isBusy;) {
    await setTimeout(POLL_MS);
    progress = await callSite(options, HUB_HISTORY.get);
    const { reason = progress.fault ?? '' } = await callSite(options, HUB.uplink);
    const line = `Days left: ${progress.daysLeft}. Readings sent: ${progress.resent - before}. ${reason}`.trim();
    if (!json && progress.isBusy && line !== shown) io().stderr.write(`${line}\n`);
    shown = line;
  }
  const ranges = progress.differing.map((span) => `\n  ${span.map((ms) => new Date(ms).toISOString()).join(' to ')}`);
  const outcome =
    ranges.length > 0
      ? `The hub still differs in:${ranges.join('')}`
      : 'The hub has this history, as far as its retention allows.';
  printResult(json, progress, `Readings sent: ${progress.resent - before}. ${outcome}`);
  return Number(ranges.length > 0);
}
