/* server/region/tbl/states.h: the states of a followed region, as one node sees it. Later rows are worse.
 *
 * STATE(symbol, name, text)
 */
STATE(STANDBY,    "standby",    "this node is the primary of no key, so it reads no changes")
STATE(STREAMING,  "streaming",  "the changes of all its keys arrive")
STATE(CONNECTING, "connecting", "it has not reached every primary yet")
STATE(DOWN,       "down",       "some primaries cannot be reached, or are silent")
STATE(REFUSED,    "refused",    "a login, a certificate, a clock or a setting is wrong")
