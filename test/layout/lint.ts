import { globSync, readFileSync } from 'node:fs';
import { sourceImports } from './imports.ts';
import { layerViolation } from './layers.ts';

for (const edge of sourceImports()) {
  const violation = layerViolation(edge);
  if (violation === undefined) continue;
  console.error(`${edge.from} imports ${edge.to}, but ${violation} in test/layout/layers.ts`);
  process.exitCode = 1;
}

// A test that does not wait for a property passes whatever the property finds, and Biome does not see that.
for (const file of globSync('test/**/*.ts')) {
  if (!/(?<!(?:await|return|=>)\s+)\bfc\.assert\(/.test(readFileSync(file, 'utf8'))) continue;
  console.error(`${file} calls fc.assert without await`);
  process.exitCode = 1;
}
