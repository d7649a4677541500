import { Option } from 'commander';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

function withStoreOptions(command: Command): Command {
  return command
    .option('--store-url <url>', "the store's address as Grafana sees it (default: the last one given, or the site's)")
    .option('--store-ca <file>', "CA certificate of an https store, or `system` (default: the site's CA)")
    .option(
      '--store-username <name>',
      'use this account instead of creating one; its password comes from GRAFANA_STORE_PASSWORD',
    );
}

export function addGrafanaCommands(program: Command): void {
  const grafana = program.command('grafana').description('set up Grafana with a data source and dashboards');
  const push = meshOptions(grafana.command('push'))
    .description('create or update the data source and dashboards in a running Grafana')
    .details(`
Creates a read-only account for Grafana, checks that Grafana can query the store, and prints the link.
For a token, open Administration > Users and access > Service accounts in Grafana, and choose the role Admin.

Examples:
  $ lattice grafana push --url http://localhost:3000 --token glsa_...
  $ GRAFANA_TOKEN=glsa_... lattice grafana push --url https://example.org/grafana
  $ lattice grafana push --url http://localhost:3000 --store-url http://host.docker.internal:8086`)
    .addOption(
      new Option('--url <url>', "Grafana's address, with any sub-path").env('GRAFANA_URL').makeOptionMandatory(),
    )
    .addOption(new Option('--token <token>', 'service account token').env('GRAFANA_TOKEN').makeOptionMandatory())
    .option('--name <name>', 'use a separate data source with this name, as for a second site');
  withStoreOptions(push).run(async (options) => (await import('./push.ts')).grafanaPush(options));
  withStoreOptions(meshOptions(grafana.command('export <dir>')))
    .description('write provisioning files, dashboards and a Docker Compose file')
    .details(`
Creates a read-only account for Grafana. Passwords go to grafana.env, which only you can read.

Examples:
  $ lattice grafana export grafana && docker compose --project-directory grafana up -d
  $ lattice grafana export grafana --store-url http://192.168.1.10:8086`)
    .run(async (options, dir) => (await import('./export.ts')).grafanaExport(dir, options));
}
