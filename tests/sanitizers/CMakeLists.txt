add_executable(sanitizers_faulty faulty.cc)
target_link_libraries(sanitizers_faulty PRIVATE Threads::Threads)
if(FASTPATH_SANITIZE)
  add_test(NAME sanitizers_watch COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/watch_test.sh
           $<TARGET_FILE:sanitizers_faulty> ${FASTPATH_SANITIZE})
else()
  set_target_properties(sanitizers_faulty PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
