import { loginsCsv } from '../../../../../core/operations/device-batches.text.ts';
import type { DeviceLogin } from '../../../../../core/operations/device-batches.ts';
import { saveCsv } from '../../save-file.ts';

export const saveLogins = (logins: DeviceLogin[]): void => saveCsv('logins.csv', [loginsCsv(logins)]);

/** Offers the download again, since a browser may have blocked the first. */
export function SavedLogins({ logins }: { logins: DeviceLogin[] }) {
  if (logins.length === 0) return null;
  return (
    <p>
      The new logins are in your downloads, as logins.csv. Keep that file private.{' '}
      <button type="button" class="quiet" onClick={() => saveLogins(logins)}>
        Download again
      </button>
    </p>
  );
}
