import { globSync, readFileSync } from 'node:fs';
import { reachesIntoPart, reachesThroughException } from './clients.ts';
import { cyclicImports, sourceImports } from './imports.ts';
import { layerViolation } from './layers.ts';
import { linesNamingReleases } from './release-names.ts';

const imports = sourceImports();
for (const edge of imports) {
  const violation = layerViolation(edge);
  if (violation === undefined) continue;
  console.error(`${edge.from} imports ${edge.to}, but ${violation} in test/layout/layers.ts`);
  process.exitCode = 1;
}

for (const { from, to } of imports.filter((edge) => reachesIntoPart(edge) || reachesThroughException(edge))) {
  console.error(`${from} imports ${to}. Call an operation instead; test/layout/clients.ts lists the exceptions.`);
  process.exitCode = 1;
}

// Biome's noImportCycles knows only files, and not the cycles between folders.
for (const { from, to } of cyclicImports(imports)) {
  console.error(
    `${from} imports ${to}, which is part of a cycle. Type imports count; move the type to the lower file.`,
  );
  process.exitCode = 1;
}

const LIVE_SOURCES = '{bin,broker,cli,core,dashboards,device-sim,firmware-shim,gateway,library,scripts,server,store}';
for (const file of globSync(['lattice.ts', `${LIVE_SOURCES}/**/*.{ts,tsx,js,sh,py}`, 'scripts/deb/files/*'])) {
  for (const line of linesNamingReleases(readFileSync(file, 'utf8'))) {
    console.error(
      `${file}:${line} names a release. Only migrations/ may; a versioned reader names the format's version.`,
    );
    process.exitCode = 1;
  }
}

// A test that does not wait for a property passes whatever the property finds, and Biome does not see that.
for (const file of globSync('test/**/*.ts')) {
  if (!/(?<!(?:await|return|=>)\s+)\bfc\.assert\(/.test(readFileSync(file, 'utf8'))) continue;
  console.error(`${file} calls fc.assert without await`);
  process.exitCode = 1;
}
