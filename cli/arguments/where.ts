import { InvalidArgumentError, Option } from 'commander';
import { splitTerms, termFault } from '../../core/protocol/devices/selector.ts';

/** `--where`, the selector of every command that acts on several devices. */
export function whereOption(): Option {
  const description = 'only devices whose name, location, model, firmware or attribute matches; repeatable';
  return new Option('--where <key=value>', description).argParser((text, earlier: string[] | undefined) => {
    const terms = splitTerms(text);
    const fault = (terms.length > 0 ? terms : ['']).map(termFault).find(Boolean);
    if (fault) throw new InvalidArgumentError(fault);
    return [...(earlier ?? []), ...terms];
  });
}

export function batteryLimit(text: string): 'low' | number {
  const percent = Number(text.replace(/%$/, ''));
  if (text === 'low') return text;
  if (percent > 0 && percent <= 100) return percent;
  throw new InvalidArgumentError('Write low, or a percentage such as 30.');
}
