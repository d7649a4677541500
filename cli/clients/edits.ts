import { io } from '../../core/base/command/io.ts';
import { TerminalPrompter } from '../../core/base/command/prompter.ts';
import { EXIT, LatticeError } from '../../core/base/errors/index.ts';
import { delay, systemClock } from '../../core/base/time/index.ts';
import { EDITS, type EditView } from '../../core/operations/edits.ts';
import { callSite } from './gateway-api.ts';

const POLL_MS = 250;
/** How long the gateways may be unreachable, or not know the edit, before the command stops following it. */
const UNKNOWN_MS_MAX = 30_000;

export interface EditOptions {
  data: string;
  json: boolean;
  yes: boolean;
  dryRun?: boolean;
}

async function isConfirmed(question: string): Promise<boolean> {
  if (!io().stdin.isTTY) return false;
  const prompter = new TerminalPrompter();
  return /^y(es)?$/i.test(await prompter.ask(`${question} [y/N] `).finally(() => prompter.close()));
}

/** Asks on the terminal unless --yes was given. Throws REFUSED_FOR_SAFETY. */
export async function confirm(question: string, yes: boolean): Promise<void> {
  if (yes || (await isConfirmed(question))) return;
  throw new LatticeError('REFUSED_FOR_SAFETY', 'Nothing was changed.', { remedy: 'Confirm with --yes.' });
}

/** Like `confirm`, for an account. */
export async function confirmRemoval(name: string, yes: boolean): Promise<void> {
  if (yes || (await isConfirmed(`Remove ${name} and close its connections?`))) return;
  throw new LatticeError('REFUSED_FOR_SAFETY', `${name} was not removed; confirm with --yes.`);
}

/** Shows an edit's progress until it is done, or waits for something that is offline. */
export async function followEdit(options: { data: string }, id: string): Promise<EditView> {
  let [shown, knownMs] = ['', systemClock.monotonicMs()];
  for (; systemClock.monotonicMs() - knownMs < UNKNOWN_MS_MAX; await delay(systemClock, POLL_MS)) {
    const edit = (await callSite(options, EDITS.list).catch(() => undefined))?.edits.find((one) => one.id === id);
    if (edit === undefined) continue;
    if (edit.state !== 'running') return edit;
    if (edit.progress && edit.progress !== shown) io().stderr.write(`${edit.progress}\n`);
    [shown, knownMs] = [edit.progress ?? '', systemClock.monotonicMs()];
  }
  throw new LatticeError('UNREACHABLE', 'The change was accepted, and finishes by itself. See: lattice data edits');
}

/** Previews an edit, asks, starts it and follows it. `preview` is undefined if there is nothing to do. */
export async function runEdit<T extends { id?: string | undefined; notes: string[] }>(
  options: EditOptions,
  request: (dryRun: boolean) => Promise<T>,
  texts: { preview: (planned: T) => string | undefined; nothing?: string; done: string; pending?: string },
): Promise<number> {
  const print = (...lines: string[]): void => {
    if (!options.json) io().stdout.write(`${lines.join('\n')}\n`);
  };
  const planned = await request(true);
  const preview = texts.preview(planned);
  print(preview ?? texts.nothing ?? '', ...planned.notes);
  const isWanted = preview !== undefined && !options.dryRun;
  if (options.json && !(isWanted && options.yes)) io().stdout.write(`${JSON.stringify(planned)}\n`);
  if (!isWanted) return EXIT.ok;
  await confirm('This cannot be undone. Continue?', options.yes);
  const started = await request(false);
  const { state, waitingFor } = started.id ? await followEdit(options, started.id) : { state: 'done', waitingFor: [] };
  if (options.json) io().stdout.write(`${JSON.stringify({ ...started, state, waitingFor })}\n`);
  if (state === 'done') print(texts.done);
  else {
    const waits = waitingFor.map((text) => `  ${text}`);
    print('Accepted, and applied where possible. It finishes by itself (lattice data edits), and waits for:', ...waits);
    if (texts.pending !== undefined) print(texts.pending);
  }
  return EXIT.ok;
}
