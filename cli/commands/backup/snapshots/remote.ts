import { text } from 'node:stream/consumers';
import { io } from '../../../../core/command/io.ts';
import { TerminalPrompter } from '../../../../core/command/prompter.ts';
import { LatticeError } from '../../../../core/errors/index.ts';
import type { EncryptionKey } from '../../../../core/files/index.ts';
import { parseAddress } from '../../../../core/operations/backup-remote.ts';
import { openRemote, readRecoveryKey } from '../../../../gateway/jobs/backups/index.ts';
import type { Target } from './target.ts';

/** Standard input has the password, the recovery key, and any known_hosts lines for an SFTP server. */
export async function withRemote<T>(address: string, work: (target: Target, key: EncryptionKey) => Promise<T>) {
  const remote = parseAddress(address);
  const [password, typed, ...rest] = io().stdin.isTTY ? await ask() : (await text(io().stdin)).split(/\r?\n/);
  // Without a password, rclone would look for other credentials.
  if (!password || !typed)
    throw new LatticeError('USAGE', 'Give the password and the recovery key at the prompts, or as two lines of input.');
  const key = readRecoveryKey(typed);
  const target = await openRemote({ ...remote, password }, key, { hostKeys: rest.join('\n').trim() || undefined });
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
