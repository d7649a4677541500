import { Option } from 'commander';
import { NUMBER_KINDS } from '../../core/protocol/devices/number-kinds.ts';

export const KINDS_HELP = `Kinds:
  total        a meter reading, which only rises
  daily        a total that restarts each day
  net          a total that also falls, as with solar panels; it gives import, export and net
  amount       what was used in one interval, as in a utility's half-hourly file; amounts are added up
  measurement  a value without consumption, such as a battery's stored energy`;

export function kindOption(description: string, kinds: readonly string[] = NUMBER_KINDS): Option {
  return new Option('--kind <kind>', description).choices(kinds);
}
