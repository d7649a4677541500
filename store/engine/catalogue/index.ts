export { Catalogue, sortedSeries } from './catalogue.ts';
export {
  type CatalogueChange,
  changeCatalogue,
  checkCatalogueFormat,
  encryptCatalogue,
  isCatalogueLost,
  readOrResetCatalogue,
  upgradeCatalogue,
} from './database-file.ts';
export {
  type DatabaseRecord,
  type Layout,
  type MeasurementRecord,
  noteWrite,
  type PolicyRecord,
  SeriesRecord,
} from './records.ts';
export { byKey, cachedFold } from './series-list.ts';
export { changesOf, HISTORY_TAGS, storedOf, type Watch } from './watches.ts';
export { EVERY_SERIES, type WriteHistory } from './write-history.ts';
