/* proto/resp/tbl/geo.h: geospatial indexes. commands.h explains the columns. */
