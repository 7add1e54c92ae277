# The tests of server/region.
