import type { Lookup } from './automation-text.ts';
import { outputText } from './words.ts';

/*
 * The only code that reads Lattice's own sentences. It serves records without facts: those that releases up to 0.5.0 stored, and those
 * that their gateways send during an upgrade. The patterns match those releases, so they do not follow changes of wording.
 */

const READING = /([\w.:-]+)@([\w.-]*\w)(?: is (true|false|-?(?:0|[1-9]\d*)(?:\.\d+)?)(?=[,)]|$))?/g;

/** Whether an automation's `reason` says that it is locked out or stopped. */
export const isHaltedReason = (reason: string): boolean => /^(locked|stopped)/.test(reason);

/**
 * Rewords an automation's reason, problem or warning for console users. Labels replace device and metric names, and advice refers to the
 * console's buttons instead of CLI commands.
 */
export function plainReason(text: string, lookup: Lookup): string {
  return text
    .replace(/^the condition (?:holds|does not hold) \((.+)\)$/, '$1')
    .replace('the condition holds', 'the readings call for it')
    .replace('the condition does not hold', 'not needed now')
    .replace('the condition is pending', 'waiting for its delay')
    .replace(/run `lattice automation resume [^`]+`/g, 'press Resume on the Automations page')
    .replace('Add it again with --replace', 'Edit and save it')
    .replace(/([\w.-]+):([\w.:-]*\w)/g, (all, device, output) => {
      const found = lookup(device, output);
      return found ? outputText(found.name, found.label) : all;
    })
    .replace(READING, (all, metric, device, value) => {
      const found = lookup(device, metric);
      const shown = value ? ` is ${found?.text?.(JSON.parse(value)) ?? value}` : '';
      return found ? `${found.label} at ${found.name}${shown}` : all;
    });
}
