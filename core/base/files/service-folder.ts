import { statSync } from 'node:fs';
import { resolve } from 'node:path';

/** The data folder of the Debian package's service, if running as root. The package's `lattice` script sets LATTICE_SERVICE_DATA. */
export function serviceFolder(): string | undefined {
  return (process.getuid?.() === 0 && process.env['LATTICE_SERVICE_DATA']) || undefined;
}

/** The owner that `sudo lattice` must give a file in the service's folder, so that the service can read it. */
export function serviceOwnerOf(path: string): { uid: number; gid: number } | undefined {
  const folder = serviceFolder();
  if (folder === undefined || !`${resolve(path)}/`.startsWith(`${folder}/`)) return undefined;
  return statSync(folder, { throwIfNoEntry: false });
}
