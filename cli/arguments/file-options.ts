import { type Command, Option } from 'commander';
import { DATE_FORMATS, DECIMAL_MARKS, PRECISIONS } from '../../core/data-files/options.ts';

/** The flags for `FileOptions`, and `--device`. */
export function fileOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--precision <unit>', 'unit of numeric timestamps; detected by magnitude if omitted').choices(
        PRECISIONS,
      ),
    )
    .option('--encoding <name>', 'character encoding, such as windows-1251 or shift_jis (default: detected)')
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
    .option(
      '--missing <text>',
      'CSV placeholder for a missing value, such as -999; repeatable',
      (text, earlier: string[] = []) => [...earlier, text],
    )
    .option('--device <name>', 'device of all CSV rows (default: the device column, else the file name)')
    .addOption(
      new Option(
        '--device-column <name>',
        'CSV column that names the device (default: device, sensor_id, station or similar)',
      ).conflicts('device'),
    );
}
