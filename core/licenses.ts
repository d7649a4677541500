import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export interface BundledPackage {
  name: string;
  version: string;
  /** An SPDX expression. */
  license: string;
  /** The license text and any notices. */
  text: string;
}

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8');

/** The standard terms, for a package that only names its license. */
const TERMS: Record<string, () => string> = {
  'Apache-2.0': () => read(ROOT, 'LICENSE').replace(/APPENDIX.*/s, ''),
  MIT: () => read(ROOT, 'node_modules/zod/LICENSE').replace(/.*(?=Permission is hereby granted)/s, ''),
};

/** The packages that a bundle's modules belong to, each version once. Throws if one has no license text. Needs a checkout. */
export function bundledPackages(moduleIds: readonly string[]): BundledPackage[] {
  const folders = new Set(moduleIds.flatMap((id) => /^[^\0]*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id) ?? []));
  const packages = [...folders].sort().map(packageIn);
  return [...new Map(packages.map((each) => [`${each.name}@${each.version}`, each])).values()];
}

export function noticesOf(packages: readonly BundledPackage[]): string {
  return packages
    .map(({ name, version, license, text }) => `${name} ${version} (${license})\n\n${text}`)
    .join('\n\n----------\n\n');
}

function packageIn(cwd: string): BundledPackage {
  const { name, version, license, author } = JSON.parse(read(cwd, 'package.json'));
  const files = (pattern: string): string[] =>
    globSync(pattern, { cwd })
      .sort()
      .map((file) => read(cwd, file));
  const terms = TERMS[license];
  const text =
    files('{LICEN,licen,Licen}*').join('\n\n') ||
    /^#+ *licen[cs]e\s+(.*Permission is hereby granted.*)/ims.exec(files('{README,Readme,readme}*').join('\n'))?.[1] ||
    (author && terms && `Copyright ${author.name ?? author}\n\n${terms()}`);
  if (!text) throw new Error(`${name} has no license text.`);
  return { name, version, license, text: [text, ...files('NOTICE*')].join('\n\n') };
}
