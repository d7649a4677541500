import { EXIT, exitCodeOf, messageOf } from '../../../core/base/errors/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { apply } from '../site/site-file.ts';

const RETRY_MS = 1_000;
const ATTEMPTS_MAX = 30;

/**
 * Applies a site file once the site has a quorum. A failure ends only a node's first start: a site that is in use must go on storing
 * readings and sending alerts, whatever has happened to the file.
 */
export async function applyAtStart(
  data: string,
  file: string,
  isNew: boolean,
  tell: (text: string) => void,
  stopped: AbortSignal,
) {
  for (let attempt = 1; !stopped.aborted; attempt++)
    try {
      return void (await apply({ data }, file, tell));
    } catch (error) {
      if (exitCodeOf(error) !== EXIT.usage && attempt < ATTEMPTS_MAX) await delay(systemClock, RETRY_MS);
      else if (isNew) throw error;
      else return tell(`Warning: ${file} was not applied: ${messageOf(error)}`);
    }
}
