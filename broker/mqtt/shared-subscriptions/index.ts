export { AdvertisedShares, awayFilterOf, isAwayFilter } from './advertised.ts';
export { type Except, ShareRouter } from './share-router.ts';
