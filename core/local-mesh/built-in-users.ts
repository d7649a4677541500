import { type Endpoints, loadEndpoints, saveEndpoints } from './endpoints.ts';
import { type MeshSecrets, readSecrets, saveSecrets } from './secrets.ts';

/** The credentials that `lattice up` prints and that commands log in with. */
export function credentialsOf({ operator, reader }: MeshSecrets): Pick<Endpoints, 'username' | 'password' | 'reader'> {
  return {
    username: operator.username,
    password: operator.password,
    reader: reader && !reader.isRemoved ? { username: reader.username, password: reader.password } : undefined,
  };
}

/** Records a change to `operator` or `reader` in secrets.json and mesh.json. Other users are in neither file. */
export async function updateBuiltInUser(
  dataDir: string,
  username: string,
  change: Partial<MeshSecrets['operator']>,
): Promise<void> {
  const secrets = readSecrets(dataDir);
  const user = [secrets?.operator, secrets?.reader].find((each) => each?.username === username && !each.isRemoved);
  if (secrets === undefined || user === undefined) return;
  Object.assign(user, change);
  await saveSecrets(dataDir, secrets);
  await saveEndpoints(dataDir, { ...loadEndpoints(dataDir), ...credentialsOf(secrets) });
}
