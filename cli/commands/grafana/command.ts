import { type Command, Option } from 'commander';
import { run } from '../../../core/command/options.ts';
import { define } from '../../arguments/account-options.ts';
import type { Audited } from '../device/lock-out.ts';

function withStoreOptions(command: Command): Command {
  return command
    .option('--store-url <url>', "the store's address as Grafana sees it (default: the last one given, or the site's)")
    .option('--store-ca <file>', "CA certificate of an https store, or `system` (default: the site's CA)")
    .option(
      '--store-username <name>',
      'use this account instead of creating one; its password comes from GRAFANA_STORE_PASSWORD',
    );
}

export function addGrafanaCommands(program: Command, audited: Audited): void {
  const grafana = program.command('grafana').description('set up Grafana with a data source and dashboards');
  withStoreOptions(
    define(
      grafana,
      'push',
      'create or update the data source and dashboards in a running Grafana',
      `Creates a read-only account for Grafana, checks that Grafana can query the store, and prints the link.
For a token, open Administration > Users and access > Service accounts in Grafana, and choose the role Admin.

Examples:
  $ lattice grafana push --url http://localhost:3000 --token glsa_...
  $ GRAFANA_TOKEN=glsa_... lattice grafana push --url https://example.org/grafana
  $ lattice grafana push --url http://localhost:3000 --store-url http://host.docker.internal:8086`,
    )
      .addOption(
        new Option('--url <url>', "Grafana's address, with any sub-path").env('GRAFANA_URL').makeOptionMandatory(),
      )
      .addOption(new Option('--token <token>', 'service account token').env('GRAFANA_TOKEN').makeOptionMandatory())
      .option('--name <name>', 'use a separate data source with this name, as for a second site'),
  ).action(run(async (options) => (await import('./push.ts')).grafanaPush(options, audited)));
  withStoreOptions(
    define(
      grafana,
      'export <dir>',
      'write provisioning files, dashboards and a Docker Compose file',
      `Creates a read-only account for Grafana. Passwords go to grafana.env, which only you can read.

Examples:
  $ lattice grafana export grafana && docker compose --project-directory grafana up -d
  $ lattice grafana export grafana --store-url http://192.168.1.10:8086`,
    ),
  ).action(run(async (options, dir) => (await import('./export.ts')).grafanaExport(dir, options, audited)));
}
