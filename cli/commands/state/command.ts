import type { Command } from '../../arguments/lattice-command.ts';
import { siteOptions } from '../../arguments/site-options.ts';

const load = () => import('./state.ts');

export function addStateCommands(program: Command): void {
  const state = program.command('state').description('read and write your own shared maps, sets and counters');
  siteOptions(state.command('list [prefix]'))
    .description('list the maps, sets and counters, with their sizes')
    .details('\nExample:\n  $ lattice state list orchard/')
    .run(async (options, prefix) => (await load()).stateList(options, prefix));
  siteOptions(state.command('get <name> [key]'))
    .description("print a counter, a set's elements, a map, or one of its values")
    .details(`
Exit code 1 if the name, key or element does not exist.

Examples:
  $ lattice state get orchard/visits
  $ lattice state get orchard/queens hive-7`)
    .run(async (options, name, key) => (await load()).stateGet(options, name, key));
  siteOptions(state.command('increment <name> [amount]'))
    .description('add an integer to a counter (default: 1)')
    .details('\nExamples:\n  $ lattice state increment orchard/visits\n  $ lattice state increment orchard/jars -12')
    .run(async (options, name, amount) => (await load()).stateIncrement(options, name, amount));
  siteOptions(state.command('add <name> <elements...>'))
    .description('add elements to a set')
    .details('\nExample:\n  $ lattice state add orchard/inspected hive-7 hive-8')
    .run(async (options, name, elements) => (await load()).stateAdd(options, name, elements));
  siteOptions(state.command('put <name> <key> <value>'))
    .description('set a key of a map')
    .details(`
The value is JSON. Anything else is taken as text, unless it begins with a bracket or a quotation mark.

Example:
  $ lattice state put orchard/queens hive-7 '{"born":2025}'`)
    .run(async (options, name, key, value) => (await load()).statePut(options, name, key, value));
  siteOptions(state.command('remove <name> <keys...>'))
    .description('remove elements from a set, or keys from a map')
    .details('\nExample:\n  $ lattice state remove orchard/inspected hive-7')
    .run(async (options, name, keys) => (await load()).stateRemove(options, name, keys));
  siteOptions(state.command('delete <name>'))
    .description('delete a whole map, set or counter')
    .details('\nExit code 1 when there was nothing to delete.\n\nExample:\n  $ lattice state delete orchard/visits')
    .run(async (options, name) => (await load()).stateDelete(options, name));
  siteOptions(state.command('watch <name>'))
    .description('print the value as JSON, and again after each change, until Ctrl-C')
    .details('\nExample:\n  $ lattice state watch orchard/visits')
    .run(async (options, name) => (await load()).stateWatch(options, name));
}
