import { decimal, meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { meterOf, ratesOf, spotOf, standingOf } from './terms.ts';

const TARGET = 'electricity, water, gas, or one counter as DEVICE:METRIC';

export function addPriceCommands(program: Command): void {
  const price = program
    .command('price')
    .description('set the prices that turn consumption into cost')
    .details('\nExamples:\n  $ lattice price list\n  $ lattice data consumption --cost --every 1mo');
  meshOptions(price.command('list'))
    .description('list the prices')
    .details('\nExamples:\n  $ lattice price list --json')
    .run(async (options) => (await load()).listPrices(options));
  meshOptions(price.command('set'))
    .description('add a price, or replace the one with the same start date')
    .argument('<target>', TARGET)
    .argument('<amount>', 'price of one unit, such as 0.30', decimal)
    .option('--currency <code>', 'such as EUR or USD (default: that of the other prices)')
    .option('--from <date>', 'first day, such as 2026-01-01; it may be in the past (default: the first of this month)')
    .option(
      '--per <unit>',
      "kWh, MWh, m3, L, gal or ft3 (default: a unit that only the counter's name gives, else kWh, m3 or its own)",
    )
    .option('--rate <times=amount...>', "another amount for weekdays, a season or a time on the site's clock", ratesOf)
    .option('--winter-time', 'the rates ignore daylight saving, as Economy 7 usually does')
    .option('--no-winter-time', 'the rates follow daylight saving again')
    .option('--spot <source>', 'add a price that a device reports, such as an hourly one', spotOf)
    .option('--standing <amount/period>', 'standing charge per day, month or year', standingOf)
    .option('--meter <device:metric>', 'main meter, which bears the standing charge (default: by role)', meterOf)
    .option('--credit <amount>', 'what an exported unit earns', decimal)
    .option('--credit-spot <source>', 'add a reported price to the credit', spotOf)
    .option('--export-meter <device:metric>', 'counter of export (default: by role, or else the main meter)', meterOf)
    .option('--no-rate', 'end the rates of the price before')
    .option('--no-spot', 'end its market price')
    .option('--no-standing', 'end its standing charge')
    .option('--no-credit', 'end its export credit')
    .option('--no-meter', 'choose the main meter by role again')
    .details(`
A price applies until the next one starts, and keeps the terms of the one before that you leave out.
A counter's own price wins over that of its quantity,
but the standing charge and the credit still count once. An export meter earns its price.
A rate is '[DAYS] [MM-DD..MM-DD] [HH:MM-HH:MM]=AMOUNT'. The first one that matches applies.
A source is DEVICE:METRIC,INTERVAL[,cents][,UNIT][,xFACTOR], with an interval of 15m, 30m or 1h.

Examples:
  $ lattice price set electricity 0.30 --currency EUR --from 2026-01-01 --rate 22:30-06:00=0.18
  $ lattice price set electricity 0.25 --currency EUR --from 2026-01-01 --rate 'mon-fri 11-01..03-31=0.40'
  $ lattice price set grid:energy 0.30 --currency EUR --from 2026-01-01 --standing 12.50/month --credit 0.08
  $ lattice price set electricity 0.17 --currency EUR --from 2026-01-01 --spot market:price,15m,MWh,x1.19
  $ lattice price set well:litres 2.10 --per m3 --currency EUR --from 2026-01-01`)
    .run(async (options, target, amount) => (await load()).setPrice(options, target, amount));
  meshOptions(price.command('remove'))
    .description('remove a price; the one before it then applies')
    .argument('<target>', TARGET)
    .requiredOption('--from <date>', "the price's first day")
    .details('\nExamples:\n  $ lattice price remove electricity --from 2026-01-01')
    .run(async (options, target) => (await load()).removePrice(options, target));
}

const load = () => import('./price.ts');
