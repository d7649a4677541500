import { Option } from 'commander';
import { DATE_FORMATS, DECIMAL_MARKS, PRECISIONS } from '../../core/inputs/data-files/options.ts';
import type { Command } from './lattice-command.ts';

const collect = (text: string, earlier: string[] = []): string[] => [...earlier, text];

export function fileOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--precision <unit>', 'unit of numeric timestamps; detected by magnitude if omitted').choices(
        PRECISIONS,
      ),
    )
    .option(
      '--encoding <name>',
      'character encoding, such as windows-1252 (default: UTF-8, or UTF-16 with a byte order mark)',
    )
    .option('--time-column <name>', 'CSV column with the timestamps (default: detected)')
    .option(
      '--time-zone <zone>',
      "IANA time zone of timestamps without an offset (default: the site's, else this machine's)",
    )
    .addOption(
      new Option(
        '--date-format <order>',
        'order of day, month and year in CSV dates, or spreadsheet serial numbers',
      ).choices(DATE_FORMATS),
    )
    .addOption(new Option('--decimal <mark>', 'decimal mark, for CSV numbers such as 1,013').choices(DECIMAL_MARKS))
    .option('--separator <character>', 'CSV field separator (default: detected)')
    .option('--missing <text>', 'CSV placeholder for a missing value, such as -999; repeatable', collect)
    .option('--rename <column=name>', 'store a column under this name; repeatable', collect)
    .option('--unit <column=unit>', "a column's unit in the file, such as Temp=F; repeatable", collect)
    .option('--drop <column>', 'ignore a column; repeatable', collect)
    .option('--keep-names', 'keep CSV headings such as Temperature_Fahrenheit as field names, unconverted')
    .option('--one-series', 'read CSV rows as one series, although a column or repeated timestamps suggest several')
    .option('--metric-column <name>', 'column that names the metric of each row (default: detected)')
    .option('--device <name>', 'device of all CSV rows (default: the device column, else the file name)')
    .addOption(
      new Option(
        '--device-column <name>',
        'column that names the device; several are separated by commas (default: detected)',
      ).conflicts('device'),
    );
}
