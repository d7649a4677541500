import { meshOptions, whole } from '../../arguments/common-options.ts';
import { durationMs } from '../../arguments/duration.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const load = () => import('./link.ts');
const quotaOptions = (command: Command): Command =>
  meshOptions(command)
    .argument('<name>', "the site's name at this hub")
    .option('--series-max <n>', 'how many metrics the site may store, over all its devices', whole(1, 1e9))
    .option('--values-per-day-max <n>', 'how many values the site may send in a day', whole(1, 1e12));

export function addLinkCommands(hub: Command): void {
  quotaOptions(hub.command('invite'))
    .description('on the hub: print a one-use token for a site')
    .option('--url <url...>', "where the site reaches this hub (default: its nodes' gateway ports)")
    .option('--ttl <duration>', 'time until the token expires, up to 90d (default: 1d)', durationMs)
    .option('--replace', "reuse a name, as for a reinstalled site; revokes the name's present credential")
    .details('\nExamples:\n  $ lattice hub invite shop\n  $ lattice hub invite shop --url https://farm.example/lattice')
    .run(async (options, name) => (await load()).invite(options, name));
  meshOptions(hub.command('connect'))
    .description('on a site: start sending to a hub')
    .argument('<token>', 'from `lattice hub invite`, or - to read it from stdin')
    .option('--history', 'also send the readings that the site already has')
    .details('\nExamples:\n  $ lattice hub connect TOKEN')
    .run(async (options, token) => (await load()).connect(options, token));
  meshOptions(hub.command('backfill'))
    .description('on a site: send the stored readings that the hub lacks')
    .option('--from <time>', 'a date, or an age such as 30d (default: all history)')
    .option('--no-wait', 'return at once instead of showing the progress')
    .option('--accept', 'send nothing, and stop reporting the present differences')
    .details('\nExamples:\n  $ lattice hub backfill\n  $ lattice hub backfill --from 30d --no-wait')
    .run(async (options) => (await import('./backfill.ts')).backfill(options));
  meshOptions(hub.command('disconnect'))
    .description('on a site: stop sending, and delete the credential')
    .details('\nExamples:\n  $ lattice hub disconnect')
    .run(async (options) => (await load()).disconnect(options));
  meshOptions(hub.command('revoke'))
    .description("on the hub: revoke a site's credential or token; its readings stay")
    .argument('<name>', "the site's name at this hub")
    .details('\nExamples:\n  $ lattice hub revoke shop')
    .run(async (options, name) => (await load()).revoke(options, name));
  quotaOptions(hub.command('quota'))
    .description("on the hub: change a site's quota")
    .details('\nExamples:\n  $ lattice hub quota shop --series-max 20000')
    .run(async (options, name) => (await load()).setQuota(options, name));
}
