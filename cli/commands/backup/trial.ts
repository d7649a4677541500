import { join } from 'node:path';
import { stringify } from 'yaml';
import { io } from '../../../core/command/io.ts';
import { TerminalPrompter } from '../../../core/command/prompter.ts';
import { writeFileAtomic } from '../../../core/files/index.ts';
import { loadSettings, saveEngines } from '../../../core/local-mesh/index.ts';
import { TRIAL_FILE, TRIAL_NOTICE } from '../../../core/trial/index.ts';

const QUESTION = `A real site polls, switches and notifies, so the original must be off. A trial copy only shows what the backup holds.
Restore it as (real/trial): `;

/** Asks only at a terminal, and has no default there, since either mistake is costly. Throws USAGE if the input ends. */
export async function asksForTrial(json: boolean): Promise<boolean> {
  if (json || !io().stdin.isTTY || !io().stdout.isTTY || !io().stderr.isTTY) return false;
  const prompter = new TerminalPrompter();
  try {
    for (;;) {
      const answer = (await prompter.ask(QUESTION)).toLowerCase();
      if (answer === 'real' || answer === 'trial') return answer === 'trial';
    }
  } finally {
    prompter.close();
  }
}

/** Marks a restored folder as a trial copy. Removes the engines and folders that it may not use, so that it can start without them. */
export async function markTrial(dataDir: string): Promise<void> {
  await writeFileAtomic(join(dataDir, TRIAL_FILE), `${TRIAL_NOTICE}\n`);
  await saveEngines(dataDir, {});
  const { file, sections } = loadSettings(dataDir);
  for (const section of Object.values(sections))
    for (const key of ['store', 'copies', 'agreement', 'dataDir']) delete Object(section)[key];
  await writeFileAtomic(file, stringify(sections));
}
