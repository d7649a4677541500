import { writeFile } from 'node:fs/promises';
import { EXIT } from '../../core/base/errors/index.ts';
import { jsonOption } from '../arguments/common-options.ts';
import type { Command } from '../arguments/lattice-command.ts';

export function addShimCommand(program: Command): void {
  program
    .command('shim')
    .description("publish this machine's sensors and Unix socket input")
    .option('--config <file>', 'YAML configuration (not needed with --once or --app)')
    .option('--sysfs-root <dir>', 'root of sys/ and proc/ (default: from the configuration, else /)')
    .option('--once', 'print one reading and exit', false)
    .option('--app <file>', 'run a defineDevice module as a Pi would; without --config, print its readings')
    .option('--bundle <file>', 'bundle the shim into one file for `lattice artifact put` and exit')
    .addOption(jsonOption())
    .details(`
Examples:
  $ lattice shim --once
  $ lattice shim --config .lattice/config/shim.yaml
  $ lattice shim --app greenhouse.ts
  $ lattice shim --bundle shim.mjs`)
    .run(async ({ config, sysfsRoot, once, json, app, bundle }) => {
      if (bundle !== undefined) {
        const { bundleShim } = await import('../../firmware-shim/flash/shim-bundle.ts');
        await writeFile(bundle, await bundleShim());
        return EXIT.ok;
      }
      if (app !== undefined && (config === undefined || once)) {
        const { tryApp } = await import('../../firmware-shim/app/try-app.ts');
        return tryApp(app, { once });
      }
      const { runShim } = await import('../../firmware-shim/index.ts');
      return runShim({ configFile: config, sysfsRoot, once, json, app });
    });
}
