import { jsonOption } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const EXAMPLES = `
Examples:
  $ lattice encryption generate-key ~/lattice.key
  $ lattice serve --encryption-key-file ~/lattice.key
  $ lattice encryption decrypt .lattice/mesh.json`;

export function addEncryptionCommands(program: Command): void {
  const encryption = program
    .command('encryption')
    .description('create a key for encryption at rest, or read an encrypted file')
    .details(`
Other commands find the key by the path that the data folder remembers, or in LATTICE_ENCRYPTION_KEY_FILE.
${EXAMPLES}`);
  encryption
    .command('generate-key <file>')
    .description('write a new random key, readable by you only')
    .addOption(jsonOption())
    .details(`\nAn existing file is never replaced. Without the key, the data cannot be recovered.\n${EXAMPLES}`)
    .run(async (options, file) => (await import('./encryption.ts')).generateKey(file, options));
  encryption
    .command('decrypt <file>')
    .description('print a file such as mesh.json, secrets.json or a backup, decrypted')
    .option('--encryption-key-file <file>', "key (default: that of the file's data folder)")
    .details(`\nIt does not read log segments or store chunks.\n${EXAMPLES}`)
    .run(async (options, file) => (await import('./encryption.ts')).decryptFile(file, options));
}
