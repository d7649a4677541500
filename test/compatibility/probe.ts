import { subscribe } from 'node:diagnostics_channel';
import { appendFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Command } from 'commander';
import type { FastifyInstance } from 'fastify';

/*
 * Preloaded (--import) into the processes of any checkout. It lists what they register with Commander or Fastify, so the
 * snapshot depends neither on help text nor on the layout of the source.
 */
const { LATTICE_PROBE_COMMANDS, LATTICE_PROBE_ROUTES } = process.env;

/** One line for each spelling that the command and its subcommands accept, except the options that their help hides. */
function* spellings(command: Command, path: string): Generator<string> {
  const args = command.registeredArguments;
  for (let count = args.filter(({ required }) => required).length; count <= args.length; count++) {
    yield `${path}${' ARG'.repeat(count)}`;
  }
  if (args.at(-1)?.variadic) yield `${path} ARG...`;
  for (const option of command.options.filter(({ hidden }) => !hidden)) {
    for (const flag of [option.short, option.long].filter(Boolean)) {
      if (!option.required) yield `${path} ${flag}`;
      if (option.required || option.optional) {
        for (const value of option.argChoices ?? ['VALUE']) yield `${path} ${flag} ${value}`;
      }
      if (option.variadic) yield `${path} ${flag} VALUE...`;
    }
    if (option.mandatory && option.defaultValue === undefined) yield `${path} requires ${option.long}`;
  }
  for (const child of command.commands) {
    for (const name of [child.name(), ...child.aliases()]) yield* spellings(child, `${path} ${name}`);
  }
}

if (LATTICE_PROBE_COMMANDS !== undefined) {
  const commander: typeof import('commander') = createRequire(process.argv[1]!)('commander');
  commander.Command.prototype.parseAsync = async function (this: Command) {
    console.log([...spellings(this, 'lattice')].join('\n'));
    return this;
  };
}

if (LATTICE_PROBE_ROUTES !== undefined) {
  subscribe('fastify.initialization', (message) => {
    (message as { fastify: FastifyInstance }).fastify.addHook('onRoute', ({ method, url }) => {
      for (const verb of [method].flat().filter((name) => name !== 'HEAD')) {
        appendFileSync(LATTICE_PROBE_ROUTES, `${process.argv[2]} ${verb} ${url.replace(/:\w+/g, ':param')}\n`);
      }
    });
  });
}
