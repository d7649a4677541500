import { Option } from 'commander';
import { STORE_DRIVERS } from '../../../server/engines/options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function engineOptions(command: Command): Command {
  return command
    .option('--store <url>', 'keep readings in InfluxDB or VictoriaMetrics (default: last used, else `embedded`)')
    .addOption(new Option('--store-driver <name>', 'the engine at --store (default: detected)').choices(STORE_DRIVERS))
    .option('--store-query-url <url>', "where to query --store: a VictoriaMetrics cluster's vmselect")
    .option('--store-database <name>', 'database or bucket in --store (default: lattice)')
    .option('--store-org <name>', 'InfluxDB 2 organization')
    .option('--etcd <urls>', 'coordinate through these comma-separated etcd members (default: last used, else `off`)')
    .option(
      '--zookeeper <hosts>',
      'coordinate through this ZooKeeper ensemble: HOST:PORT,HOST:PORT[/CHROOT] (default: last used, else `off`)',
    );
}

export const ENGINES_HELP = `Credentials for the engines come from LATTICE_STORE_USERNAME and LATTICE_STORE_PASSWORD, LATTICE_STORE_TOKEN,
LATTICE_ETCD_USERNAME and LATTICE_ETCD_PASSWORD, LATTICE_ZOOKEEPER_USERNAME and LATTICE_ZOOKEEPER_PASSWORD.
The data folder remembers the engines and their credentials.
\`lattice store migrate\` copies the embedded store's history. See docs/external-stores.md.`;
