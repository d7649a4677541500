import { InvalidArgumentError, Option } from 'commander';
import { parseTerm, splitTerms } from '../../core/protocol/devices/selector.ts';

/** `--where`, the selector of every command that acts on several devices. */
export function whereOption(): Option {
  const description = 'only devices whose name, location, model, firmware or attribute matches; repeatable';
  return new Option('--where <key=value>', description).argParser((text, earlier: string[] | undefined) => {
    const terms = splitTerms(text);
    if (terms.length === 0 || !terms.every(parseTerm))
      throw new InvalidArgumentError('Write KEY=VALUE or KEY!=VALUE, such as type=freezer or "location=Store 01".');
    return [...(earlier ?? []), ...terms];
  });
}

export function batteryLimit(text: string): 'low' | number {
  const percent = Number(text.replace(/%$/, ''));
  if (text === 'low') return text;
  if (percent > 0 && percent <= 100) return percent;
  throw new InvalidArgumentError('Write low, or a percentage such as 30.');
}
