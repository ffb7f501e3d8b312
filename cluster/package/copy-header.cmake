# fastpath_copy_header(SOURCE HEADER FOLDER): writes the file SOURCE to FOLDER/HEADER. The copy includes Fastpath's other
# headers by relative paths, so it never gets a program's own "client/options.h".
function(fastpath_copy_header source header folder)
  string(REGEX REPLACE "[^/]+$" "" up "${header}")
  string(REGEX REPLACE "[^/]+" ".." up "${up}")
  file(READ "${source}" text)
  string(REGEX REPLACE "\n#include \"(client|partition)/" "\n#include \"${up}\\1/" text "${text}")
  file(CONFIGURE OUTPUT "${folder}/${header}" CONTENT "@text@" @ONLY)
endfunction()
