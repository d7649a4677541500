import { text } from 'node:stream/consumers';
import { io } from '../../../../core/command/io.ts';
import { TerminalPrompter } from '../../../../core/command/prompter.ts';
import { LatticeError } from '../../../../core/errors/index.ts';
import type { EncryptionKey } from '../../../../core/files/index.ts';
import { parseAddress } from '../../../../core/operations/backup-remote.ts';
import { checkedHostKeys, HOST_KEY_MARK, openRemote, readRecoveryKey } from '../../../../gateway/jobs/backups/index.ts';
import type { Target } from './target.ts';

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
