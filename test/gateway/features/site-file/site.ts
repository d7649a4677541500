import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../../support/eventually.ts';
import type { TestNode } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';

/** A new folder that is deleted with the node. */
export function folderWith(node: TestNode, files: Record<string, string | Buffer> = {}): string {
  const folder = mkdtempSync(join(node.dataDir, 'site-'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

export const apply = (node: TestNode, yaml: string, ...flags: string[]) =>
  lattice('apply', folderWith(node, { 'site.yaml': yaml }), ...flags, '--data', node.dataDir);

/** Exports a site, and returns the folder with the text of each file. */
export async function exportOf(node: TestNode) {
  const folder = folderWith(node);
  const { variables } = await node.json('site export', folder);
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => name.includes('.'));
  const files = Object.fromEntries(paths.map((name) => [name, readFileSync(join(folder, name), 'utf8')]));
  return { folder, files, variables: variables as string[] };
}

/** Resolves once the site has the reading. */
export async function report(node: TestNode, device: string, values: Record<string, number>): Promise<void> {
  await node.cli('pub', `mesh/v1/home/${device}/state`, JSON.stringify(values));
  await eventually(async () => {
    const all: { metric: string; raw: unknown }[] = await node.json('metric list', device).catch(() => []);
    return Object.entries(values).every(([name, value]) =>
      all.some(({ metric, raw }) => metric === name && raw === value),
    );
  });
}

export const auditLog = (node: TestNode): Promise<string> => node.cli('audit list --json');
