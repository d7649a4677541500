import { writeFile } from 'node:fs/promises';
import type { Command } from 'commander';
import { jsonOption, run } from '../../core/command/options.ts';
import { EXIT } from '../../core/errors/index.ts';

/** `lattice shim`. What carries it out is loaded when it is called. */
export function addShimCommand(program: Command): void {
  program
    .command('shim')
    .description('publish the sensors of this machine, and what local programs send to a Unix socket')
    .option('--config <file>', 'YAML configuration (not needed with --once)')
    .option('--sysfs-root <dir>', 'where sys/ and proc/ are, for tests (default: of the configuration, else /)')
    .option('--once', 'print one reading and end', false)
    .option('--bundle <file>', 'write the shim into one file, a release for `lattice artifact put`, and end')
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Examples:
  $ lattice shim --once
  $ lattice shim --config .lattice/config/shim.yaml
  $ lattice shim --bundle shim.mjs`,
    )
    .action(
      run(async ({ config, sysfsRoot, once, json, bundle }) => {
        if (bundle !== undefined) {
          const { bundleShim } = await import('../../firmware-shim/flash/shim-bundle.ts');
          await writeFile(bundle, await bundleShim());
          return EXIT.ok;
        }
        const { runShim } = await import('../../firmware-shim/index.ts');
        return runShim({ configFile: config, sysfsRoot, once, json });
      }),
    );
}
