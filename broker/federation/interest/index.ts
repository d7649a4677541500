export { FilterCover } from './filter-cover.ts';
export { type InterestFrame, interestFrameSchema } from './frame.ts';
export { InterestTable } from './interest-table.ts';
export { OwnInterest } from './own-interest.ts';
