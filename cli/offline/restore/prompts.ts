import { text } from 'node:stream/consumers';
import { io } from '../../../core/base/command/io.ts';
import { TerminalPrompter } from '../../../core/base/command/prompter.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { EncryptionKey } from '../../../core/base/files/index.ts';
import { parseAddress } from '../../../core/operations/backup-remote.ts';
import { checkedHostKeys, HOST_KEY_MARK, openRemote, readRecoveryKey } from '../../../gateway/jobs/backups/index.ts';
import type { Target } from '../../../server/backup/snapshots/target.ts';

/** Standard input has the password, the recovery key, and any known_hosts lines for an SFTP server. */
export async function withRemote<T>(address: string, work: (target: Target, key: EncryptionKey) => Promise<T>) {
  const [server = '', fingerprint] = address.split(HOST_KEY_MARK);
  const remote = parseAddress(server);
  const [password, typed, ...rest] = io().stdin.isTTY ? await ask() : (await text(io().stdin)).split(/\r?\n/);
  // Without a password, rclone would look for other credentials.
  if (!password || !typed)
    throw new LatticeError('USAGE', 'Give the password and the recovery key at the prompts, or as two lines of input.');
  const key = readRecoveryKey(typed);
  const login = { ...remote, password };
  const hostKeys = fingerprint ? await checkedHostKeys(login, fingerprint) : rest.join('\n').trim() || undefined;
  const target = await openRemote(login, key, { hostKeys });
  return work(target, key).finally(target.close);
}

async function ask(): Promise<string[]> {
  const prompter = new TerminalPrompter();
  try {
    return [await prompter.secret('Password: ', { verbatim: true }), await prompter.ask('Recovery key: ')];
  } finally {
    prompter.close();
  }
}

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
