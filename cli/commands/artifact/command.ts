import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const load = () => import('./artifacts.ts');

export function addArtifactCommands(program: Command): void {
  const artifact = program
    .command('artifact')
    .description('manage signed releases for OTA updates')
    .details(`
During a \`lattice rollout\`, devices download from the nearest gateway and verify every chunk.

Examples:
  $ lattice artifact put shim shim.mjs
  $ lattice artifact ls
  $ lattice artifact verify shim`);
  meshOptions(artifact.command('put'))
    .description('sign a file and upload it to the gateways')
    .argument('<artifact>', 'NAME, or NAME@VERSION above every earlier version (default: latest + 1)')
    .argument('<file>', 'file to upload, at most 512 MiB')
    .option('--label <text>', 'human-readable version label')
    .option('--key <file>', 'private signing key (default: derived from the site key)')
    .details(`
Each chunk is replicated to \`artifacts.copies\` gateways. Repeat the command to resume an interrupted upload.
Recorded in the audit log.

Examples:
  $ lattice artifact put shim shim.mjs --label 0.3.1
  $ lattice artifact put camera@12 firmware.bin --key ~/release.pem`)
    .run(async (options, artifactName, file) =>
      (await load()).putArtifact({ ...options, artifact: artifactName, file }),
    );
  meshOptions(artifact.command('ls').alias('list'))
    .description('list artifacts')
    .argument('[name]', 'list only this artifact')
    .details('\nExamples:\n  $ lattice artifact ls\n  $ lattice artifact ls shim --json')
    .run(async (options, name) => (await load()).listArtifacts({ ...options, name }));
  meshOptions(artifact.command('verify'))
    .description('verify the signature and every stored chunk')
    .argument('<artifact>', 'NAME for the latest version, or NAME@VERSION')
    .option('--public-key <hex>', "expected signing key (default: the site's)")
    .details(`
Exit code 1 if the signature is invalid or a chunk has no intact replica. Gateways repair corrupt chunks
automatically.

Examples:
  $ lattice artifact verify shim
  $ lattice artifact verify camera@12 --public-key 5d3c…`)
    .run(async (options, artifactName) => (await load()).verifyArtifact({ ...options, artifact: artifactName }));
  meshOptions(artifact.command('rm'))
    .description('remove a version; its chunks are deleted after an hour')
    .argument('<artifact>', 'NAME@VERSION')
    .details('\nThe version number cannot be reused.\n\nExample:\n  $ lattice artifact rm shim@3')
    .run(async (options, artifactName) => (await load()).removeArtifact({ ...options, artifact: artifactName }));
  meshOptions(artifact.command('key'))
    .description('print the public signing key, creating the private key if needed')
    .argument('[file]', 'private key file, PEM (default: derived from the site key)')
    .details(`
Devices that hold the site key trust the site's signing key. For other devices or your own key, add the public key
to \`updates.keys\` in the device configuration.

Examples:
  $ lattice artifact key
  $ lattice artifact key ~/release.pem`)
    .run(async (options, file) => (await load()).showArtifactKey({ ...options, file }));
}
