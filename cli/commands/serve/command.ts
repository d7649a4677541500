import { resolve } from 'node:path';
import { InvalidArgumentError, Option } from 'commander';
import { serviceFolder } from '../../../core/base/files/service-folder.ts';
import { ROLES, type Role } from '../../../server/roles.ts';
import { encryptionOption, meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { ENGINES_HELP, engineOptions } from '../up/engine-options.ts';

export function addServeCommand(program: Command): void {
  engineOptions(meshOptions(program.command('serve')))
    .description("run this machine's node of a site, in one process")
    .option('--site <name>', 'name of a new site, as in its topics; it cannot change later (default: home)')
    .option('--join <token>', 'join the site that issued this token; see `lattice token create`')
    .option('--replace <node>', 'with --join: take the place of this offline node, without being asked')
    .option(
      '--listen <address>',
      'accept devices and other nodes on this address; 0.0.0.0 or :: for every interface (default: last used, else 127.0.0.1, or every interface when joining another machine)',
    )
    .option(
      '--advertise <host>',
      'the address or name to give to devices and other nodes (default: last used, else detected)',
    )
    .option(
      '--floating-address <ip>',
      "one IPv4 address for the whole site, which keepalived keeps on a working node; `none` removes it (default: the site's)",
    )
    .addOption(
      new Option(
        '--ack <mode>',
        "for the whole site: `replicated` acknowledges a message only once a second node has it on disk (default: the site's, at first local)",
      ).choices(['local', 'replicated']),
    )
    .option(
      '--port-base <n>',
      'first of ten consecutive ports (default: last used, else 1883, 8086, 8080 …)',
      whole(1, 65_000),
    )
    .option('--roles <list>', `parts to run (default: last used, else ${ROLES.join()})`, parseRoles)
    .option(
      '--force-layout',
      'take over a `lattice up` folder without storing its queued readings, or change between Raft, etcd and ZooKeeper',
      false,
    )
    .option(
      '--remove-demo',
      "remove simulated devices, and the demo's alert rules, automation, prices and board",
      false,
    )
    .option('--apply <file>', 'apply this site file, or the site.yaml of this folder, once the node has started')
    .addOption(encryptionOption())
    .details(`
Without --join, an empty data folder starts a new site. --json prints one line with addresses and credentials when
ready. Otherwise only a terminal gets the login link and the passwords; \`lattice credentials\` prints them on request.
Warnings go to standard error; LATTICE_LOG_LEVEL=info logs more.
A stopped \`lattice up\` folder is taken over for good, with its readings, accounts and rules.
Settings are in settings.yaml in the data folder; see \`lattice config check\` and docs/operating.md.

${ENGINES_HELP}

Examples:
  $ lattice serve --listen 0.0.0.0
  $ lattice serve --listen 0.0.0.0 --site shop
  $ lattice serve --listen 0.0.0.0 --store http://db:8428 --etcd http://db1:2379,http://db2:2379,http://db3:2379
  $ lattice serve --listen 0.0.0.0 --zookeeper zk1:2181,zk2:2181,zk3:2181/lattice
  $ lattice serve --listen 0.0.0.0 --floating-address 192.168.1.50
  $ lattice serve --listen 0.0.0.0 --ack replicated
  $ lattice serve --apply site.yaml
  $ lattice serve --join TOKEN
  $ lattice serve --join TOKEN --replace node-3
  $ lattice serve --join TOKEN --roles broker,gateway
  $ lattice serve --data /var/lib/lattice --port-base 21000 --json`)
    .run(async (options) =>
      resolve(options.data) === serviceFolder()
        ? (await import('./packaged.ts')).serveAsService(resolve(options.data), options)
        : (await import('./serve.ts')).serve(options),
    );
}

export function addConfigCommands(program: Command): void {
  const examples = '\nExamples:\n  $ lattice config check\n  $ lattice config check new-settings.yaml --json';
  const config = program.command('config').description('validate the settings of `lattice serve`').details(examples);
  meshOptions(config.command('check [file]'))
    .description('report every error in a settings file (default: settings.yaml in the data folder)')
    .details(examples)
    .run(async (options, file) => (await import('./config-check.ts')).checkConfig({ ...options, file }));
}

function parseRoles(text: string): Role[] {
  const named = new Set(text.split(',').map((name) => name.trim()));
  const roles = ROLES.filter((role) => named.has(role));
  if (roles.length === named.size) return roles;
  throw new InvalidArgumentError(`It must be a comma-separated list of ${ROLES.join(', ')}.`);
}
