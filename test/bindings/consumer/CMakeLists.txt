cmake_minimum_required(VERSION 4.4)
project(consumer C CXX)

foreach(unsuitable 99 0.0...<0.2)
  find_package(wkim ${unsuitable} QUIET)
  if(wkim_FOUND)
    message(FATAL_ERROR "wkim ${wkim_VERSION} was accepted for ${unsuitable}")
  endif()
endforeach()
find_package(wkim 0.2 REQUIRED)

add_executable(chat_c chat.c)
target_link_libraries(chat_c PRIVATE wkim::wkim)

add_executable(chat_cpp cpp/chat.cpp)
target_link_libraries(chat_cpp PRIVATE wkim::cpp)

# The test copies these from examples/.
add_executable(embed_node embed_node.c)
target_link_libraries(embed_node PRIVATE wkim::node)

add_executable(codec codec.c)
target_link_libraries(codec PRIVATE wkim::codec)
