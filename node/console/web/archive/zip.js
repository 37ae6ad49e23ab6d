// SPDX-License-Identifier: Apache-2.0
//
// Writes a ZIP file (PKWARE's APPNOTE 6.3.10, section 4), which every operating system opens without further software.
//
// The browser compresses and checksums: a gzip stream (RFC 1952) has the deflate data and the CRC-32 that an entry needs.
import { UserError } from "../core/errors.js";

const GZIP_HEADER_BYTES = 10;
const GZIP_TRAILER_BYTES = 8;
const DEFLATE = 8;
const VERSION = 20; // 2.0, which has introduced deflate
// Larger archives need the ZIP64 extensions.
const BYTES_MAX = 0xffff0000;
const FILES_MAX = 0xfffe;

/** Encodes pairs of [size in bytes, value], little-endian. */
const pack = (...fields) =>
  Uint8Array.from(fields.flatMap(([size, value]) => Array.from({ length: size }, (_, i) => (value >>> (8 * i)) & 255)));

async function deflate(content) {
  const gzip = await new Response(content.stream().pipeThrough(new CompressionStream("gzip"))).blob();
  const header = new Uint8Array(await gzip.slice(0, GZIP_HEADER_BYTES).arrayBuffer());
  if (header[3] !== 0) throw new Error("the gzip stream has optional fields");
  const trailer = new DataView(await gzip.slice(-GZIP_TRAILER_BYTES).arrayBuffer());
  return { data: gzip.slice(GZIP_HEADER_BYTES, -GZIP_TRAILER_BYTES), crc: trailer.getUint32(0, true) };
}

/** Returns the fields that a file's own header shares with its entry in the central directory. */
function describe(path, content, { data, crc }, now) {
  const time = (now.getHours() << 11) | (now.getMinutes() << 5) | (now.getSeconds() >> 1);
  const date = ((now.getFullYear() - 1980) << 9) | ((now.getMonth() + 1) << 5) | now.getDate();
  const [flags, extraBytes] = [0, 0];
  // prettier-ignore
  return pack([2, VERSION], [2, flags], [2, DEFLATE], [2, time], [2, date], [4, crc], [4, data.size], [4, content.size],
    [2, path.length], [2, extraBytes]);
}

/** Returns the archive of `files`, which are pairs of [path in ASCII, Blob], as a Blob. */
export async function zip(files) {
  const now = new Date();
  const entries = [];
  const directory = [];
  let offset = 0;
  for (const [path, content] of files) {
    const compressed = await deflate(content);
    const shared = describe(path, content, compressed, now);
    const entry = new Blob([pack([4, 0x04034b50]), shared, path, compressed.data]);
    // The zeros are the size of the comment, the number of the disk, and two sets of attributes.
    directory.push(pack([4, 0x02014b50], [2, VERSION]), shared, new Uint8Array(10), pack([4, offset]), path);
    entries.push(entry);
    offset += entry.size;
    if (offset > BYTES_MAX || content.size > BYTES_MAX || entries.length > FILES_MAX)
      throw new UserError("This is too large for one archive. Include fewer types of records, and make several.");
  }
  const listing = new Blob(directory);
  const count = [2, entries.length];
  const end = pack([4, 0x06054b50], [2, 0], [2, 0], count, count, [4, listing.size], [4, offset], [2, 0]);
  return new Blob([...entries, listing, end]);
}
