import type { Command } from 'commander';
import { dataOption, jsonOption, run } from '../../../core/command/options.ts';

/* The commands about artifacts. What carries them out is loaded when one is called. */

const load = () => import('./artifacts.ts');

export function addArtifactCommands(program: Command): void {
  const artifact = program
    .command('artifact')
    .description('releases for devices: signed, in chunks that the gateways hold together')
    .addHelpText(
      'after',
      `
A device takes a release from the nearest gateway when a roll-out tells it to (\`lattice rollout\`), and checks every chunk.

Examples:
  $ lattice artifact put shim shim.mjs
  $ lattice artifact ls
  $ lattice artifact verify shim`,
    );
  artifact
    .command('put')
    .description('sign a file and give it to the gateways')
    .argument('<artifact>', 'NAME, or NAME@VERSION with a version above all before (default: one more than the newest)')
    .argument('<file>', 'its contents, at most 512 MiB')
    .option('--label <text>', 'what people call the version (default: nothing)')
    .option('--key <file>', 'private key to sign with (default: the key of the site, made of its secret)')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Each chunk is on the disks of as many gateways as \`artifacts.copies\` says before it counts. When it is interrupted, the same
command goes on where it was. It is entered in the ledger.

Examples:
  $ lattice artifact put shim shim.mjs --label 0.3.1
  $ lattice artifact put camera@12 firmware.bin --key ~/release.pem`,
    )
    .action(
      run(async (options, artifactName, file) =>
        (await load()).putArtifact({ ...options, artifact: artifactName, file }),
      ),
    );
  artifact
    .command('ls')
    .description('the artifacts that there are')
    .argument('[name]', 'only the versions of this one')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText('after', '\nExamples:\n  $ lattice artifact ls\n  $ lattice artifact ls shim --json')
    .action(run(async (options, name) => (await load()).listArtifacts({ ...options, name })));
  artifact
    .command('verify')
    .description('check the signature, and have the gateways read every chunk again')
    .argument('<artifact>', 'NAME for the newest, or NAME@VERSION')
    .option('--public-key <hex>', 'the key that it has to be signed by (default: that of the site)')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Exit code 1 when the signature does not fit, or a chunk is nowhere whole. A gateway copies damaged chunks anew by itself.

Examples:
  $ lattice artifact verify shim
  $ lattice artifact verify camera@12 --public-key 5d3c…`,
    )
    .action(
      run(async (options, artifactName) => (await load()).verifyArtifact({ ...options, artifact: artifactName })),
    );
  artifact
    .command('rm')
    .description('remove a version; its chunks go after an hour')
    .argument('<artifact>', 'NAME@VERSION')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText('after', '\nThe version never comes again.\n\nExample:\n  $ lattice artifact rm shim@3')
    .action(
      run(async (options, artifactName) => (await load()).removeArtifact({ ...options, artifact: artifactName })),
    );
  artifact
    .command('key')
    .description('print the public key that devices need, and make the private one if there is none')
    .argument('[file]', 'private key, PEM, readable by you alone (default: the key of the site)')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Devices that have the site's secret know the key of the site. Others, and all that are to take releases signed by a key of
yours, have it in \`updates.keys\` of their configuration.

Examples:
  $ lattice artifact key
  $ lattice artifact key ~/release.pem`,
    )
    .action(run(async (options, file) => (await load()).showArtifactKey({ ...options, file })));
}
